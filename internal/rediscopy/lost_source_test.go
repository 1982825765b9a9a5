//go:build redis

package rediscopy

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

func wantLost(t *testing.T, err error) {
	t.Helper()
	if !errors.As(err, new(sourceLost)) {
		t.Errorf("got %v, want a source that has lost data", err)
	}
}

// wantValues counts the keys k1 to kN that have a value.
func wantValues(t *testing.T, c client, n int, value string) {
	t.Helper()
	found := 0
	for _, r := range c.pipeline(t.Context(), forEach(newKeys(numbered(n, "k%d")), "get")) {
		if r.Val() == value {
			found++
		}
	}
	if found != n {
		t.Errorf("%d of %d keys are %q", found, n, value)
	}
}

// If this fails, a source that loses its data takes the copy with it.
func TestFollowKeepsTheCopyOfALostSourceAgainstRedis(t *testing.T) { onBoth(t, testLostSource) }

func testLostSource(t *testing.T, p program) {
	_, to := startShardkv(t, false)
	dst := dial(t, to, 0)
	// begin follows a source whose keys were "old" in its last dump.
	begin := func(primary, from Endpoint) (*following, string) {
		state := filepath.Join(t.TempDir(), "state")
		run(t, dst, "flushall")
		run(t, dialNode(t, primary), numbered(50, "set k%d old")...)
		await(t, dialNode(t, primary), "save", "OK") // A replica's dump may still be under way.
		run(t, dialNode(t, primary), numbered(100, "set k%d new")...)
		await(t, dialNode(t, from), "get k100", "new")
		f := startFollow(t, URL{from, allDatabases}, to, state)
		f.awaitRound()
		return f, state
	}
	for name, lose := range map[string]func(Endpoint){
		"restarts empty":           func(e Endpoint) { p.startAt(t, shutDown(t, e), t.TempDir()) },
		"restarts from older dump": func(e Endpoint) { p.crash(t, e) },
		"follows an empty server":  func(e Endpoint) { run(t, dialNode(t, e), replicaOf(p.start(t))) },
	} {
		t.Log(name)
		from := p.start(t)
		f, state := begin(from, from)
		lose(from)
		wantLost(t, f.awaitEnd())
		wantLost(t, startFollow(t, URL{from, allDatabases}, to, state).awaitEnd())
		wantValues(t, dst, 100, "new")
	}

	t.Log("restarts between two runs")
	from := p.start(t)
	f, state := begin(from, from)
	f.finish()
	p.crash(t, from)
	wantLost(t, startFollow(t, URL{from, allDatabases}, to, state).awaitEnd())
	wantValues(t, dst, 100, "new")

	t.Log("is a replica whose primary restarts")
	primary, replica := p.start(t), p.start(t)
	run(t, dialNode(t, replica), replicaOf(primary))
	await(t, dialNode(t, replica), "info", "master_link_status:up")
	f, _ = begin(primary, replica)
	p.crash(t, primary)
	wantLost(t, f.awaitEnd())
	wantValues(t, dst, 100, "new")
}

func TestFollowKeepsTheCopyDuringAComparisonAgainstRedis(t *testing.T) {
	t.Parallel()
	from := startRedis(t)
	_, to := startShardkv(t, false)
	run(t, dialNode(t, from), numbered(3000, "set k%d new")...)
	o := quietOptions(from, to)
	o.StateFile = filepath.Join(t.TempDir(), "state")
	startFollowing(t, o).finish()
	reached, restarted := make(chan struct{}), make(chan struct{})
	pause := sync.OnceFunc(func() {
		close(reached)
		<-restarted
	})
	o.Progress = func(_, _ int64) { pause() }
	f := startFollowing(t, o)
	<-reached
	redisServer.crash(t, from)
	close(restarted)
	wantLost(t, f.awaitEnd())
	wantValues(t, dial(t, to, 0), 3000, "new")
}

func TestFollowClusterFailoversAgainstRedis(t *testing.T) {
	t.Parallel()
	noPings := []string{"--repl-ping-replica-period", "3600"} // They would move the offsets.
	nodes := redisServer.startCluster(t, noPings, noPings, noPings)
	from := nodes[0].server.Endpoint
	_, to := startShardkv(t, false)
	run(t, nodes[2], "cluster replicate "+nodeID(t, nodes[1]))
	await(t, nodes[2], "info", "master_link_status:up")
	run(t, dial(t, from, 0), numbered(100, "set k%d old")...)
	f := startFollow(t, URL{from, allDatabases}, to, filepath.Join(t.TempDir(), "state"))
	f.awaitRound()

	// A replica in sync takes over.
	run(t, nodes[2], "cluster failover")
	await(t, nodes[1], "info", "master_link_status:up")
	await(t, nodes[0], "cluster nodes", "slave "+nodeID(t, nodes[2]))
	f.awaitRound()

	// A stale one does.
	run(t, nodes[1], "config set masterauth wrong", "client kill type master")
	run(t, dial(t, from, 0), numbered(100, "set k%d new")...)
	f.awaitRound()
	run(t, nodes[1], "cluster failover takeover")
	wantLost(t, f.awaitEnd())
	wantValues(t, dial(t, to, 0), 100, "new")
}

func TestFollowClusterNodeRestartsAgainstRedis(t *testing.T) {
	t.Parallel()
	nodes := redisServer.startCluster(t, nil, nil)
	from := nodes[0].server.Endpoint
	_, to := startShardkv(t, false)
	run(t, dial(t, from, 0), numbered(100, "set k%d new")...)
	f := startFollow(t, URL{from, allDatabases}, to, filepath.Join(t.TempDir(), "state"))
	f.awaitRound()
	bus := run(t, nodes[1], "config get cluster-port").([]any)[1].(string)
	redisServer.crash(t, nodes[1].server.Endpoint, "--cluster-enabled", "yes", "--cluster-port", bus)
	wantLost(t, f.awaitEnd())
	wantValues(t, dial(t, to, 0), 100, "new")
}

// Follow copies a changed collection again, and the source may fail at that moment.
func TestEarlierCollectionOutlastsItsSourceAgainstRedis(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t), startRedis(t)
	src, dst := dial(t, from, 0), dial(t, to, 0)
	names := fill(t, src)
	copyThrough := func(reply string, prefixes ...string) []*key {
		c := newCopier(t.Context(), dial(t, startProxy(t, from, reply, prefixes...), 0).server, dst.server, 0)
		defer c.close()
		c.keepsEarlier = true
		return c.copyBatch(t.Context(), names)
	}
	for range 2 { // into absent keys, and over the earlier ones
		for _, k := range copyThrough("-ERR unknown command", "dump", "memory") {
			check(t, k.err)
		}
		wantEqual(t, src, dst, names...)
		run(t, dst, "rpush list stale", "hset hash stale v")
	}
	run(t, dst, "rpop list", "hdel hash stale")
	for _, k := range copyThrough("-LOADING again", "dump", "memory", "hscan", "sscan", "zscan", "lrange", "xinfo") {
		if k.kind != "string" && !strings.Contains(fmt.Sprint(k.err), "LOADING") {
			t.Errorf("%s: got %v", k.name, k.err)
		}
	}
	wantEqual(t, src, dst, names...)
}

func TestFollowKeepsWhatTheSourceHidesAgainstRedis(t *testing.T) {
	t.Parallel()
	from := startRedis(t)
	_, to := startShardkv(t, false)
	src := dialNode(t, from)
	run(t, src, "set k1 new")
	f := startFollow(t, URL{from, allDatabases}, to, filepath.Join(t.TempDir(), "state"))
	f.awaitRound()
	run(t, src, "acl setuser default -get", "set k1 hidden")
	if r := f.finish(); r.Skipped != 1 {
		t.Error(r)
	}
	wantValues(t, dial(t, to, 0), 1, "new")
}
