//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// Libraries are stored where database 16 would be.
func TestHighDatabasesLeaveLibrariesAlone(t *testing.T) {
	t.Parallel()
	a := emptyNode(t, 16, 1, 2)
	repliesTo(t, a, "FUNCTION LOAD #!lua\tname=lib\nredis.register_function('one',function()return(1)end)", "SET k v")
	wantPrinted(t, a, "[[databases 255] 1 1 OK [k] 0 OK 1]", "CONFIG GET databases", "COPY k k DB 254", "MOVE k 16",
		"SELECT 16", "KEYS *", "EXISTS functions", "FLUSHDB", "FCALL one 0")
	wantPrinted(t, a, "[OK v]", "SELECT 254", "GET k")
}

// fillSites gives each of some databases its own keys, and returns the commands that read them.
func fillSites(t *testing.T, n *harness.Node) (reads []string) {
	for _, db := range []int{0, 15, 16, 17, 30, 31, 39, 254} {
		many := []byte("MSET")
		for i := range 400 {
			many = fmt.Appendf(many, " page%d %d", i, db)
		}
		repliesTo(t, n, fmt.Sprint("SELECT ", db), string(many), fmt.Sprint("RPUSH jobs ", db), "PEXPIREAT jobs 4000000000000")
		reads = append(reads, fmt.Sprint("SELECT ", db), "DBSIZE", "MGET page0 page399 new", "LRANGE jobs 0 -1", "PEXPIRETIME jobs")
	}
	return reads
}

func TestHighDatabasesTravel(t *testing.T) {
	t.Parallel()
	src, dst := emptyNode(t, 4, 1, 2), emptyNode(t, 7, 1)
	points, backup := t.TempDir(), t.TempDir()
	nextPoint := followInto(t, src, points)
	reads := fillSites(t, src)
	nextPoint()
	repliesTo(t, src, "SELECT 31", "FLUSHDB", "SET new v", "SELECT 16", "DEL page0")
	point := nextPoint()
	cli(t, src, 0, "group", "leave", "2")
	must(t, harness.Await(time.Minute, func(context.Context) error {
		if info := fmt.Sprint(repliesTo(t, src, "INFO keyspace")); !strings.Contains(info, "db16:keys=400,expires=1") || !strings.Contains(info, "db254:keys=401") {
			return fmt.Errorf("INFO says %s", info)
		}
		return nil
	}))
	wantBackup(t, src, 0, "keys: 2,807,", "create", backup)
	for _, copyAll := range []func(){
		func() { wantBackup(t, dst, 0, "keys: 2,807,", "restore", backup) },
		func() { wantBackup(t, dst, 0, "keys: 2,807,", "restore", points, "--at", point) },
	} {
		copyAll()
		wantSameReplies(t, src, dst, reads...)
		repliesTo(t, dst, "FLUSHALL")
	}
	wantBackup(t, dst, 0, "restored: 1 ", "restore", backup, "--match", "jobs", "--db", "16")
	wantPrinted(t, dst, "[OK [16] OK QUEUED [OK] 0]", "SELECT 16", "LRANGE jobs 0 -1", "MULTI", "FLUSHALL", "EXEC", "DBSIZE")
}

func TestHighDatabasesNotify(t *testing.T) {
	t.Parallel()
	n := emptyNode(t, 4, 1)
	repliesTo(t, n, "CONFIG SET notify-keyspace-events KEA")
	events := dial(t, n).Subscribe(t.Context(), "__keyevent@16__:set", "__keyspace@254__:k")
	defer events.Close()
	for range 2 {
		_, err := events.Receive(t.Context())
		must(t, err)
	}
	info := repliesTo(t, n, "SELECT 17", "SET other v", "SELECT 16", "SET k v", "MOVE k 254", "CLIENT INFO")[5]
	if !strings.Contains(fmt.Sprint(info), " db=16 ") {
		t.Errorf("CLIENT INFO says %s", info)
	}
	for _, want := range []string{"k", "move_to"} {
		got, err := events.ReceiveTimeout(t.Context(), time.Minute)
		if err != nil || !strings.HasSuffix(fmt.Sprint(got), ": "+want+">") {
			t.Fatalf("got %v, %v; want %s", got, err, want)
		}
	}
}

// TestHighDatabasesCrossTheWire has numbers on both sides of the largest varint of one byte.
func TestHighDatabasesCrossTheWire(t *testing.T) {
	t.Parallel()
	gateway, _, _ := ctrlerApart(t)
	for _, db := range []string{"16", "126", "127", "128", "254"} {
		dir := t.TempDir()
		wantPrinted(t, gateway, "[OK OK OK OK QUEUED QUEUED [[1 2 3] OK] 6 OK 1 [q x] 1]", "SELECT "+db, "MSET a 1 b 2 c 3",
			"WATCH a b c", "MULTI", "MGET a b c", "SET d 4", "EXEC",
			"EVAL return(redis.call('GET','a')+redis.call('GET','b')+redis.call('GET','c')) 0", "RENAME a e", "RPUSH q x", "BLPOP p q 1", "COPY b b DB 0 REPLACE")
		wantBackup(t, gateway, 0, "", "create", dir)
		repliesTo(t, gateway, "SELECT "+db, "FLUSHDB", "SET b other")
		wantBackup(t, gateway, 0, "restored: 3 ", "restore", dir, "--match", "*", "--db", db)
		wantPrinted(t, gateway, "[OK [other 3 4 1]]", "SELECT "+db, "MGET b c d e")
	}
}
