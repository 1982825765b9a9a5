package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/adminapi"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
)

// A storedFeature is something that releases keep on disk. Add a row for what a new release stores.
// Never change the keys of a row, since the recordings of earlier releases have them.
type storedFeature struct {
	since  version.Cluster
	writes []string // The recorder sends these to the release, on one connection.
	later  []string // The present code gets these, on one connection, after it has opened the data.
	want   string   // These are its replies.
}

const keptLibrary = "#!lua\tname=kept\nredis.register_function('length',function(keys)return(redis.call('STRLEN',keys[1]))end)"

func storedFeatures() []storedFeature {
	long := patterned(1_200_000) // It is longer than a row.
	apart := patterned(30_000)   // Since version 8, it is stored apart from its expiry.
	return []storedFeature{
		{
			since: version.V1,
			writes: append(eachNumber(40, "SET text:%d "+numbered(100, "word-%d,")),
				"SET expiring v PXAT "+farFuture, "SET \xff\x00 binary", "INCRBY counter 41", "SET "+brief+"key v EX 86400",
				"SET hinted v PXAT "+farFuture, "DEL hinted", "SET long-lived "+apart+" PXAT "+farFuture),
			later: []string{
				"INCR counter", "APPEND \xff\x00 !", "PERSIST expiring", "SETBIT text:0 7 0",
				"PEXPIREAT long-lived 7000000000000", "GETRANGE long-lived 29990 -1", "MSET text:1 a text:2 b text:3 c", "RENAME text:4 text:5",
			},
			want: "[42 7 1 1 1 " + apart[29990:] + " OK OK]",
		},
		{
			// Whether these are a key family depends on the version at which the cluster has formed.
			since:  version.V1,
			writes: slices.Concat(eachNumber(8, "SET bull:mail:%d job"), eachNumber(8, "SET rq:job:%d job"), eachNumber(8, "SET dramatiq:%d job")),
			later:  []string{"DEL" + numbered(8, " bull:mail:%d rq:job:%[1]d dramatiq:%[1]d")},
			want:   "[24]",
		},
		{
			since: version.V2,
			writes: []string{
				"SET  nameless", "HSET hash" + numbered(200, " f%d value"), "RPUSH list" + numbered(300, " e%d"), "SADD set" + numbered(200, " m%d"),
				"ZADD zset" + numbered(1100, " %d.5 m%[1]d"),
				"XADD stream 1 a 1", "XADD stream 2 b 2", "XADD stream 3 c 3", "XADD stream 4 d 4", "XDEL stream 4",
				"XGROUP CREATE stream readers 0", "XREADGROUP GROUP readers one COUNT 2 STREAMS stream >",
			},
			later: []string{
				"APPEND  !", "HPEXPIREAT hash " + farFuture + " FIELDS 1 f9", "HDEL hash f8", "HLEN hash",
				"LINSERT list BEFORE e7 new", "SREM set m7", "SCARD set", "ZRANK zset m1000",
				"XACK stream readers 1-0", "XREADGROUP GROUP readers two STREAMS stream >", "XPENDING stream readers",
			},
			want: "[9 [1] 1 199 301 1 199 1000 1 [[stream [[3-0 [c 3]]]]] [2 2-0 3-0 [[one 1] [two 1]]]]",
		},
		{
			// These have rank trees since version 3, and gain them after an upgrade.
			since: version.V2,
			writes: []string{
				"SELECT 3", "ZADD board" + numbered(4000, " %d %[1]d"), "RPUSH queue" + numbered(4000, " %d"),
				"ZREMRANGEBYRANK board 100 1599", "LREM queue 1 3000", "LTRIM queue 1500 -1",
			},
			later: []string{
				"SELECT 3", "ZRANK board 3000", "ZRANGE board 99 100", "LINDEX queue 1500", "ZADD board 500 new", "ZREMRANGEBYRANK board 101 1499",
				"ZRANGE board 100 101", "LTRIM queue 1499 -1", "LPOP queue 2",
			},
			want: "[OK 1500 [99 1600] 3001 1 1399 [new 2999] OK [2999 3001]]",
		},
		{
			// These lie on both sides of the limits for packing.
			since: version.V2,
			writes: []string{
				"SELECT 4", "HSET hash0" + numbered(5, " %024d v"), "HSET hash1" + numbered(22, " %024d v"),
				"HSET hash2" + numbered(100, " %024d v"), "HDEL hash2" + numbered(97, " %024d"),
				"SADD set0" + numbered(5, " %024d"), "SADD set1" + numbered(22, " %024d"),
				"SADD set2" + numbered(100, " %024d"), "SREM set2" + numbered(97, " %024d"),
			},
			later: []string{
				"SELECT 4", "HSET hash0" + numbered(100, " %024d w"), "HDEL hash1" + numbered(21, " %024d"), "RENAME hash2 hash3", "HLEN hash3",
				"SADD set0" + numbered(100, " %024d"), "SREM set1" + numbered(21, " %024d"), "RENAME set2 set3", "SCARD set3",
			},
			want: "[OK 95 21 OK 3 95 21 OK 3]",
		},
		{
			since:  version.V2,
			writes: inDatabases("1", "7", "15"),
			later:  []string{"SELECT 7", "DBSIZE", "DEL s h", "DBSIZE", "FLUSHDB ASYNC", "RPUSH l new", "KEYS *", "SELECT 1", "DBSIZE"},
			want:   "[OK 6 2 4 OK 1 [l] OK 6]",
		},
		{
			since: version.V3,
			writes: []string{
				"SELECT 5", "SET flushed " + apart, "RPUSH list flushed", "FLUSHDB ASYNC",
				"SET string " + long, "APPEND string end", "SETRANGE string 65530 across-two-pages", "SETBIT sparse 9000000 1",
				"HSET hash f " + long, "RPUSH list short " + long, "XADD stream 1 f " + long, "FUNCTION LOAD " + keptLibrary,
			},
			later: []string{
				"SELECT 16", "FLUSHDB", // Libraries were stored where this database would be.
				"SELECT 5", "APPEND string !", "GETRANGE string -4 -1", "FCALL length 1 string", "BITCOUNT sparse", "HSTRLEN hash f", "DEL hash", "DBSIZE",
			},
			want: "[OK OK OK 1200004 end! 1200004 1 1200000 1 4]",
		},
		{
			since:  version.V3,
			writes: []string{"PFADD hll a b c", "GEOADD geo 13.4 52.5 here"},
			later:  []string{"PFADD hll d", "PFCOUNT hll", "GEOSEARCH geo FROMLONLAT 13 52 BYRADIUS 100 km"},
			want:   "[1 4 [here]]",
		},
		{
			since: version.V4,
			writes: []string{
				"SET paged " + numbered(3000, "page-%d,"), "SETRANGE paged 4090 across-two-pages",
				"HSETEX timed PXAT " + farFuture + " FIELDS 150" + numbered(150, " f%d value"), "HSET timed lasting v",
				"HPEXPIREAT timed 7000000000000 FIELDS 2 f5 f90", "HSETEX " + brief + "fields EX 86400 FIELDS 2 a 1 b 2",
				"HSETEX long-field PXAT " + farFuture + " FIELDS 1 f " + apart, "SELECT 1", "HPEXPIREAT h " + farFuture + " FIELDS 1 a",
			},
			later: []string{
				"SETRANGE paged 4096 !", "GETRANGE paged 4090 4099", "HPERSIST timed FIELDS 2 f5 lasting",
				"HPEXPIREAT long-field 7000000000000 FIELDS 1 f", "HSTRLEN long-field f",
			},
			want: "[28890 across!two [1 -1] [1] 30000]",
		},
		{
			since: version.V5,
			writes: append(inDatabases("16", "254"),
				"XADD x 6 f v", "XADD x 7 f v", "XGROUP CREATE x g 0", "XREADGROUP GROUP g c STREAMS x >", "XACKDEL x g ACKED IDS 1 6", "XDELEX x DELREF IDS 1 7",
				"ACL SETUSER app on >password ~app:* %R~shared:* &news +@all -@dangerous", "ACL SETUSER former on nopass",
				"ACL SETUSER deleted", "ACL DELUSER deleted"),
			later: []string{"SELECT 254", "XPENDING x g", "MOVE s 200", "AUTH app password", "SET app:key v"},
			want:  "[OK [1 5-0 5-0 [[c 1]]] 1 OK OK]",
		},
		{
			since:  version.V8,
			writes: []string{"ONCE stored 1 INCR once"},
			later:  []string{"ONCE later 1 INCR once", "ONCE later 1 INCR once"},
			want:   "[2 2]",
		},
	}
}

// inDatabases writes a small key of each type to each database.
func inDatabases(dbs ...string) (writes []string) {
	for _, db := range dbs {
		writes = append(writes, "SELECT "+db, "SET s "+db, "HSET h b 1 a 2", "RPUSH l b a b", "SADD m b a",
			"ZADD z 0.1 a -inf b", "XADD x 5 f v", "PEXPIREAT l "+farFuture)
	}
	return writes
}

// writeEveryType stores all that a release of this version can store.
func writeEveryType(t *testing.T, n *harness.Node, v version.Cluster) {
	for _, feature := range storedFeatures() {
		if feature.since <= v {
			send(t, n, feature.writes...)
		}
	}
}

// wantWritable changes each feature that writeEveryType has stored.
func wantWritable(t *testing.T, n *harness.Node, v version.Cluster) {
	t.Helper()
	for _, feature := range storedFeatures() {
		if feature.since > v {
			continue
		}
		if got := fmt.Sprint(send(t, n, feature.later...)); got != feature.want {
			t.Errorf("the replies to %.40q are\n%s, want\n%s", feature.later, got, feature.want)
		}
	}
}

// fillCaches sets two caches, of which one evicts keys. That one then gets room, so that its keys stay as they are.
func fillCaches(t *testing.T, n *harness.Node) {
	must(t, succeeds(n, "cache", "set", "15", "--size", "1MiB", "--volatile"))
	must(t, succeeds(n, "cache", "set", "20", "--size", "64KiB"))
	send(t, n, append([]string{"SELECT 20"}, eachNumber(40, "SET page:%d "+strings.Repeat("x", 4000))...)...)
	must(t, harness.Await(nodeBound, func(ctx context.Context) error {
		var caches []adminapi.Cache
		must(t, n.Get(ctx, adminapi.PathCaches, &caches))
		if full := caches[len(caches)-1]; full.Evicted == 0 || full.Used > full.Size {
			return fmt.Errorf("the cache is %+v", full)
		}
		return nil
	}))
	must(t, succeeds(n, "cache", "set", "20", "--size", "1MiB"))
}

// numbered repeats a format for the numbers below n.
func numbered(n int, format string) string { return strings.Join(eachNumber(n, format), "") }

// eachNumber returns a format for each number below n.
func eachNumber(n int, format string) (list []string) {
	for i := range n {
		list = append(list, fmt.Sprintf(format, i))
	}
	return list
}

// patterned returns a text without spaces that compresses well. Its period is a prime, so that its pages differ.
func patterned(size int) string {
	period := numbered(200, "%d,")[:601]
	return strings.Repeat(period, size/len(period)+1)[:size]
}
