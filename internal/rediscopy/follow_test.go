//go:build redis

package rediscopy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// differences runs Check and returns the reasons by database and key.
func differences(t *testing.T, from, to Endpoint) map[string]string {
	t.Helper()
	found := map[string]string{}
	r, err := Check(t.Context(), Options{Redis: URL{from, allDatabases}, Shardkv: to, Progress: func(_, _ int64) {}, Report: func(p Problem) { found[fmt.Sprint(p.DB, "/", p.Key)] = p.Reason }})
	if err != nil || r.Different != int64(len(found)) {
		t.Fatal(r, found, err)
	}
	return found
}

func wantNoDifference(t *testing.T, from, to Endpoint) {
	t.Helper()
	if found := differences(t, from, to); len(found) > 0 {
		t.Fatalf("%.500q", found)
	}
}

func TestCheckAgainstRedis(t *testing.T) {
	t.Parallel()
	from := startRedis(t)
	_, to := startShardkv(t, false)
	src, dst := dial(t, from, 0), dial(t, to, 0)
	fill(t, src)
	run(t, src, "zadd zset 1e23 printed -0 zero")
	for _, changes := range []map[string]string{
		{"string": "setrange string 0 x", "hash": "hset hash f700 x", "zset": "zincrby zset 0.001 m1", "list": "lset list -1 x", "": "expire  1000",
			"stream": "xack stream busy 4-1", "trimmed": "xgroup createconsumer trimmed g new", "extra": "set extra v", "empty": "xgroup destroy empty import"},
		{"string": "append string x", "hash": "hset hash new x", "set": "del set", "list": "persist list", "wide": "set wide v",
			"stream": "xclaim stream busy other 0 699-1", "drained": "xsetid drained 10-0"},
		{"set": "eval redis.call('srem','set','m1');return(redis.call('sadd','set','x')) 1 set", "stream": "xgroup setid stream idle 5-1"},
	} {
		run(t, dst, "flushall")
		_, _, err := importAll(t.Context(), from, to)
		check(t, err)
		wantNoDifference(t, from, to)
		run(t, dst, slices.Collect(maps.Values(changes))...)
		run(t, dial(t, to, 15), "set far v")
		found := differences(t, from, to)
		for name := range changes {
			if found["0/"+name] == "" {
				t.Errorf("%q was not named", name)
			}
		}
		if len(found) != len(changes)+1 || found["15/far"] != "only shardkv has it" {
			t.Errorf("got %q", found)
		}
	}
}

// following is a Follow that runs.
type following struct {
	t      *testing.T
	rounds chan struct{}
	stop   func() (Result, error)
	done   chan struct{}

	warnings, skipped []string // to be read after stop
}

func startFollow(t *testing.T, from URL, to Endpoint, state string) *following {
	o := quietOptions(from.Endpoint, to)
	o.Redis = from
	o.StateFile = state
	return startFollowing(t, o)
}

func startFollowing(t *testing.T, o Options) *following {
	f := &following{t: t, rounds: make(chan struct{}), done: make(chan struct{})}
	o.Report = func(p Problem) { f.skipped = append(f.skipped, p.Key) }
	ctx, cancel := context.WithCancel(t.Context())
	var r Result
	var err error
	go func() {
		defer close(f.done)
		r, err = Follow(ctx, FollowOptions{
			o,
			func(time.Duration, int) {
				select {
				case f.rounds <- struct{}{}:
				default:
				}
			},
			func(line string) { f.warnings = append(f.warnings, line) }, func() {},
		})
	}()
	f.stop = func() (Result, error) {
		cancel()
		<-f.done
		return r, err
	}
	t.Cleanup(func() { f.stop() })
	return f
}

// awaitRound waits for a round that has begun after the call.
func (f *following) awaitRound() {
	f.t.Helper()
	for range 2 {
		select {
		case <-f.rounds:
		case <-f.done:
			_, err := f.stop()
			f.t.Fatalf("it has ended: %v", err)
		case <-time.After(bound):
			f.t.Fatal("no round has ended")
		}
	}
}

// awaitEnd waits until it ends by itself.
func (f *following) awaitEnd() error {
	f.t.Helper()
	select {
	case <-f.done:
	case <-time.After(bound):
		f.t.Fatal("it goes on")
	}
	_, err := f.stop()
	return err
}

func (f *following) finish() Result {
	f.t.Helper()
	r, err := f.stop()
	check(f.t, err)
	return r
}

// keepWriting changes keys of every type until the returned function is called.
func keepWriting(t *testing.T, c client) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			var commands []command
			for _, format := range []string{"set k%d %d", "hset hash f%d %d", "zadd zset %d m%d", "lpush list %d %d", "xadd log maxlen 1%d * f %d"} {
				commands = append(commands, words(fmt.Sprintf(format, i%50, i)))
			}
			c.pipeline(t.Context(), append(commands, words(fmt.Sprint("del k", i*7%50)), words("rpop list 2")))
			<-time.After(5 * time.Millisecond)
		}
	})
	return func() { cancel(); wg.Wait() }
}

func TestFollowAgainstRedis(t *testing.T) { onBoth(t, testFollow) }

func testFollow(t *testing.T, p program) {
	user := strings.Fields("--user copier on >sesame ~* +@read +@connection +info +client|tracking +subscribe &__redis__:invalidate") // as in the manual
	from, state := p.start(t, user...), filepath.Join(t.TempDir(), "state")
	_, to := startShardkv(t, false)
	src, all := dialNode(t, from), URL{from, allDatabases}
	all.User = "copier"
	names := fill(t, src)
	stop := keepWriting(t, src)
	f := startFollow(t, all, to, state)
	f.awaitRound()
	if _, err := f.stop(); !errors.Is(err, errBehind) {
		t.Fatalf("with a writer: got %v", err)
	}

	run(t, src, "del set")
	f = startFollow(t, all, to, state)
	f.awaitRound()
	stop()
	for _, step := range [][]string{
		{"xack stream busy 4-1", "xgroup createconsumer stream idle late"},
		{"sadd set again", "move set 7", "set big v"},
		{"swapdb 7 8"},
		{"client kill type pubsub", "del k1 k2 k3 log"},
		{"select 8", "flushdb", "select 0"},
	} {
		run(t, src, step...)
		f.awaitRound()
		wantNoDifference(t, from, to)
	}
	run(t, src, "setrange big 67108864 x", "client kill type pubsub", "set unseen v")
	f.awaitRound()
	run(t, src, "xack stream busy 5-1", "sadd set last")
	if r := f.finish(); r.Skipped != 1 || !slices.Contains(f.skipped, "big") || len(f.warnings) < 4 || run(t, dial(t, to, 0), "exists big") != int64(0) {
		t.Fatal(r, f.skipped, f.warnings)
	}
	wantEqual(t, src, dial(t, to, 0), append(names, "unseen")...)

	// It goes on after it has caught up, but not after clients have moved in.
	run(t, src, "del big unseen")
	if r := startFollow(t, all, to, state).finish(); r.Deleted != 1 || r.Copied != 0 {
		t.Error(r)
	}
	_, err := startFollow(t, all, to, state+"2").stop()
	wantError(t, err, "no record")
	run(t, dial(t, to, 0), "set own v")
	_, err = startFollow(t, all, to, state).stop()
	wantError(t, err, "another client has written")
	run(t, dial(t, to, 0), "get own")

	// Neither expiry nor writes to another database keep it from catching up.
	defer keepWriting(t, src)()
	run(t, dial(t, from, 3), append(numbered(300, "set k%d v px %[1]d00"), "set hash mine")...)
	f = startFollow(t, URL{from, 3}, to, state+"3")
	f.awaitRound()
	f.finish()
	wantEqual(t, dial(t, from, 3), dial(t, to, 3), "hash")
}

func TestFollowClusterAgainstRedis(t *testing.T) {
	t.Parallel()
	nodes := redisServer.startCluster(t, nil, nil, nil)
	from := nodes[0].server.Endpoint
	_, to := startShardkv(t, true)
	run(t, dial(t, from, 0), numbered(100, "set k%d v")...)
	f := startFollow(t, URL{from, allDatabases}, to, filepath.Join(t.TempDir(), "state"))
	f.awaitRound()
	moveSlot(t, nodes[0], nodes[2], true)
	await(t, nodes[1], "cluster nodes", " 4576\n")
	run(t, dial(t, from, 0), append(numbered(50, "set k%d new"), "del k99")...)
	f.awaitRound()
	f.finish()
	wantNoDifference(t, from, to)
}

// A consumer that polls must not make each round read all entries, or scan all keys.
func TestFollowIdleStreamAgainstRedis(t *testing.T) {
	t.Parallel()
	from := startRedis(t)
	_, to := startShardkv(t, false)
	src, name := dialNode(t, from), strings.Repeat("s", 300)
	run(t, src, append(numbered(10, "xadd "+name+" %d-1 f v"), "xgroup create "+name+" g 0")...)
	f := startFollow(t, URL{from, allDatabases}, to, filepath.Join(t.TempDir(), "state"))
	f.awaitRound()
	before, err := readPrimary(t.Context(), src)
	check(t, err)
	run(t, src, "xack "+name+" g 1-1")
	f.awaitRound()
	after, err := readPrimary(t.Context(), src)
	check(t, err)
	if after.ran(before, "xrange", "scan") || !after.ran(before, "xinfo") {
		t.Errorf("the source ran %q", after.commandsSince(before))
	}
	run(t, src, "xreadgroup group g c count 2 streams "+name+" >")
	f.finish()
	wantEqual(t, src, dial(t, to, 0), name)
}

func TestFollowRedis8StreamsAgainstRedis(t *testing.T) {
	t.Parallel()
	from := redis8Server.start(t)
	src := dialNode(t, from)
	if hasCode(src.do(t.Context(), "xnack").Err(), "ERR unknown") {
		t.Fatal("set SHARDKV_REDIS8_SERVER to the path of a redis-server 8.8")
	}
	_, to := startShardkv(t, false)
	run(t, src, append(numbered(6, "xadd s %d-1 f v"), "xgroup create s g 0", "xreadgroup group g c streams s >", "xdel s 4-1")...)
	f := startFollow(t, URL{from, allDatabases}, to, filepath.Join(t.TempDir(), "state"))
	f.awaitRound()
	for _, line := range []string{"xdelex s delref ids 1 4-1", "xdelex s keepref ids 1 5-1", "xnack s g fail ids 1 1-1", "xnack s g silent ids 1 2-1"} {
		run(t, src, line)
		f.awaitRound()
		wantNoDifference(t, from, to)
	}
	run(t, src, "xnack s g fatal ids 1 3-1")
	f.finish()
	wantNoDifference(t, from, to)
	const claim = "xclaim s g next 3600000 1-1 2-1 3-1 6-1 justid"
	for _, c := range []client{src, dial(t, to, 0)} {
		if got := fmt.Sprint(run(t, c, claim)); got != "[1-1 2-1 3-1]" {
			t.Errorf("the released entries are %s", got)
		}
	}
}

func TestFollowComparesGroupsAtTheEndAgainstRedis(t *testing.T) {
	t.Parallel()
	from := startRedis(t)
	_, to := startShardkv(t, false)
	src := dialNode(t, from)
	run(t, src, "xadd s 1-1 f v", "xgroup create s g 0", "xreadgroup group g c streams s >")
	const stats = "cmdstat_info:calls=1" // no other command ever shows
	proxy := startProxy(t, from, fmt.Sprintf("$%d\r\n%s", len(stats), stats), "info commandstats")
	f := startFollow(t, URL{proxy, allDatabases}, to, filepath.Join(t.TempDir(), "state"))
	f.awaitRound()
	run(t, src, "xack s g 1-1")
	f.finish()
	wantNoDifference(t, from, to)
}

func TestFollowNeedsTrackingAgainstRedis(t *testing.T) {
	t.Parallel()
	from := startRedis(t)
	run(t, dialNode(t, from), "acl setuser default -client|tracking")
	_, err := startFollow(t, URL{from, allDatabases}, startRedis(t), filepath.Join(t.TempDir(), "state")).stop()
	wantError(t, err, "+client|tracking")
}

func TestExportAgainstRedis(t *testing.T) {
	t.Run("forward", func(t *testing.T) { testExport(t, false, valkeyServer) })
	t.Run("redirect", func(t *testing.T) { testExport(t, true, redisServer) })
	t.Run("strict", func(t *testing.T) { testExport(t, true, redisServer, "SHARDKV_CLIENT_STRICT_CLUSTER=true") })
}

func testExport(t *testing.T, redirect bool, p program, env ...string) {
	t.Parallel()
	origin, to := startRedis(t), p.start(t)
	_, from := startShardkv(t, redirect, env...)
	names := append(fill(t, dial(t, origin, 0)), "skewed", "fields")
	// No page of the usual length fits a reply.
	run(t, dial(t, origin, 0), slices.Concat(numbered(300, "rpush skewed %d"), numbered(8, "rpush skewed %d"+largest[1:]), numbered(8, "hset fields %d "+largest))...)
	far := 15
	if redirect { // it has only one database
		far = 0
	}
	run(t, dial(t, origin, far), "set far v")
	_, skips, err := importAll(t.Context(), origin, from)
	if err != nil || len(skips) > 0 {
		t.Fatal(skips, err)
	}
	export := func(replace bool, midway func()) (Result, error) {
		once := sync.OnceFunc(midway)
		return Export(t.Context(), Options{Redis: URL{to, allDatabases}, Shardkv: from, Progress: func(_, _ int64) { once() }, Report: func(p Problem) { t.Error(p) }, Replace: replace})
	}
	if r, err := export(false, func() {}); err != nil || r.Copied != int64(len(names)+1) || len(r.Warnings) > 0 {
		t.Fatal(r, err)
	}
	wantEqual(t, dial(t, origin, 0), dial(t, to, 0), names...)
	wantEqual(t, dial(t, origin, far), dial(t, to, far), "far")
	wantNoDifference(t, to, from)
	_, err = export(false, func() {})
	wantError(t, err, "--replace")
	if r, err := export(true, func() { run(t, dial(t, from, 0), "set late v") }); err != nil || strings.Join(r.Warnings, "") != warnWritten {
		t.Error(r, err)
	}
	run(t, dialNode(t, to), "flushall", "config set maxmemory 20mb maxmemory-policy allkeys-lru")
	if _, err = export(true, func() {}); err == nil {
		t.Error("keys were evicted without an error")
	}
}
