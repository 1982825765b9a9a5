//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/backup"
	"shardkv/internal/tooling/harness"
)

// saveExpiring runs some writes and returns a backup that precedes the expiry of their first key.
// TTL in a write stands for a number of ms, which grows until that succeeds.
func saveExpiring(t *testing.T, n *harness.Node, first string, writes ...string) (dir string) {
	for ttl := 500; ttl < 60_000; ttl *= 2 {
		repliesTo(t, n, "FLUSHALL")
		for _, write := range writes {
			repliesTo(t, n, strings.Replace(write, "TTL", fmt.Sprint(ttl), 1))
		}
		dir = t.TempDir()
		wantBackup(t, n, 0, "", "create", dir)
		if repliesTo(t, n, "EXISTS "+first)[0] == int64(1) {
			return dir
		}
	}
	t.Fatalf("%s never outlived a backup", first)
	return ""
}

func TestMatchNeverDeletes(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	n := emptyNode(t, 4, 1, 2)
	dir := saveExpiring(t, n, "string", "SET string old PX TTL", "SADD set old", "PEXPIRE set TTL", "SET absent old PX TTL", "SET lasting old")
	awaitReplyWith(t, n, "0", "EXISTS", "string", "set", "absent")
	repliesTo(t, n, "MSET string live set live lasting live other live")
	const read = "MGET string set absent lasting other"

	wantBackup(t, n, 0, "would restore: 1 (replaced: 1), kept: 0, expired: 3,", "restore", dir, "--match", "*", "--replace", "--dry-run")
	wantBackup(t, n, 0, "no key matched", "restore", dir, "--match", "*", "--replace", "--db", "1")
	wantPrinted(t, n, "[[live live <nil> live live]]", read)
	wantBackup(t, n, 0, "restored: 1 (replaced: 1), kept: 0, expired: 3,", "restore", dir, "--match", "*", "--replace")
	wantPrinted(t, n, "[[live live <nil> old live]]", read)
	wantBackup(t, n, 0, `"restored":4,"replaced":3,`, "restore", dir, "--match", "*", "--replace", "--extend-ttl", "1h", "-o", "json")
	wantPrinted(t, n, "[[old <nil> old old live] [old]]", read, "SMEMBERS set")
}

func TestMatchOfFieldsThatExpire(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	n := emptyNode(t, 4, 1)
	dir := saveExpiring(t, n, "all", "HSET all a 1", "HPEXPIRE all TTL FIELDS 1 a", "HSET some a 1 b 2 c 3 latest 4",
		"HPEXPIRE some TTL FIELDS 1 a", "HPEXPIREAT some 4000000000000 FIELDS 1 b", "HPEXPIREAT some 70368744177663 FIELDS 1 latest")
	awaitReplyWith(t, n, "0", "HEXISTS", "some", "a")
	repliesTo(t, n, "MSET all live some live")
	wantBackup(t, n, 0, "restored: 1 (replaced: 1), kept: 0, expired: 1,", "restore", dir, "--match", "*", "--replace")
	wantPrinted(t, n, "[live [-2 4000000000000 -1] OK]", "GET all", "HPEXPIRETIME some FIELDS 3 a b c", "FLUSHALL")
	wantBackup(t, n, 0, "", "restore", dir, "--extend-ttl", "1h")
	wantPrinted(t, n, "[1 4 [4000003600000 -1]]", "HLEN all", "HLEN some", "HPEXPIRETIME some FIELDS 2 b c")
}

func TestClientsNoticeMatch(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	n, dir := emptyNode(t, 4, 1, 2), t.TempDir()
	repliesTo(t, n, "MSET watched old cached old", "RPUSH queue job")
	wantBackup(t, n, 0, "", "create", dir)
	repliesTo(t, n, "DEL queue")
	watcher := dialRaw(t, n).send("WATCH watched", "MULTI", "GET watched").expect("+OK +OK +QUEUED")
	worker := dialRaw(t, n).block("BLPOP queue 0")
	cache, invalidations := dialTracking(t, n, "")
	cache.send("GET cached").expect("$3 old")

	wantBackup(t, n, 0, "restored: 3 ", "restore", dir, "--match", "*", "--replace")
	worker.expect("*2 $5 queue $3 job")
	watcher.send("EXEC").expect("*-1")
	if key := invalidations.invalidation(); key != "cached" && key != "" {
		t.Errorf("invalidated %q", key)
	}
}

// A key that is replaced appears at once, however large it is.
func TestMatchOfLargeKey(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	src, dir := emptyNode(t, 4, 1), t.TempDir()
	for i := range 60 {
		repliesTo(t, src, fmt.Sprint("RPUSH large ", i, strings.Repeat("x", 300_000)))
	}
	repliesTo(t, src, "SET small v")
	wantBackup(t, src, 0, "", "create", dir)

	wantBackup(t, src, 0, "kept: 2,", "restore", dir, "--match", "*")
	wantBackup(t, src, 0, "kept: 2,", "restore", dir, "--match", "[,l]arge", "--match", "[^l]*")

	repliesTo(t, src, "LTRIM large 0 0")
	ctx, stop := context.WithCancel(t.Context())
	lengths := make(chan any, 1)
	go func() {
		conn := &harness.Client{Addr: src.Client}
		defer conn.Close()
		defer close(lengths)
		for ctx.Err() == nil {
			if n, _, err := conn.Do("LLEN", "large"); err == nil && n != int64(1) && n != int64(60) {
				lengths <- n
				return
			}
		}
	}()
	wantBackup(t, src, 0, "replaced: 1)", "restore", dir, "--match", "l*", "--replace")
	stop()
	if n := <-lengths; n != nil {
		t.Errorf("a client saw %v of 60 elements", n)
	}
	wantPrinted(t, src, "[60]", "LLEN large")
}

// The command's node has no replica.
func TestMatchOutlastsElection(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, n := threeAndGateway(t)
	dir := t.TempDir()
	var mset strings.Builder
	for i := range 12_000 {
		fmt.Fprintf(&mset, " %d v", i)
	}
	repliesTo(t, n, "MSET"+mset.String())
	wantBackup(t, n, 0, "", "create", dir)
	repliesTo(t, n, "FLUSHALL")
	victim := leader(t, c, 1)
	out, err := disturbBackup(t, n, backup.PathKeys, func(func()) {
		if err := victim.Kill(); err != nil {
			t.Error(err)
		}
	}, "restore", dir, "--match", "*")
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	wantPrinted(t, n, "[12000]", "EXISTS"+strings.ReplaceAll(mset.String(), " v", ""))
}
