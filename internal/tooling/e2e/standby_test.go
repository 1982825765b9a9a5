//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/backup"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/harness"
)

// wantStandby is wantBackup for a command of a standby.
func wantStandby(t testing.TB, n *harness.Node, status int, text string, args ...string) {
	t.Helper()
	out, errs, got := n.CLI(2*time.Minute, append([]string{"standby"}, args...)...)
	if got != status || !strings.Contains(out+errs, text) {
		t.Fatalf("standby %v: exit status %d, want %d and %q\n%s%s", args, got, status, text, out, errs)
	}
}

// awaitStandbyPoint waits until a standby has a point that was taken after the call.
func awaitStandbyPoint(t testing.TB, n *harness.Node) {
	t.Helper()
	now := time.Now()
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		s, err := n.Status(ctx)
		if err != nil || s.Standby == nil {
			return fmt.Errorf("no standby: %v", err)
		}
		if point, _ := time.Parse(time.RFC3339, s.Standby.Point); !point.After(now) {
			return fmt.Errorf("the standby is at %+v", s.Standby)
		}
		return nil
	}))
}

func awaitStandbyProblem(t testing.TB, n *harness.Node, text string) {
	t.Helper()
	must(t, harness.Await(time.Minute, func(context.Context) error {
		if out, errs, _ := n.CLI(time.Minute, "status"); !strings.Contains(out, text) {
			return fmt.Errorf("status: %s%s", out, errs)
		}
		return nil
	}))
}

const standbyAccounts = 20

// standbyBank makes transfers through Sentinel clients that list both sites.
type standbyBank struct {
	acked, inDoubt atomic.Int64
	stop           func()
}

func startStandbyBank(t *testing.T, sentinels ...string) *standbyBank {
	ctx, cancel := context.WithCancel(t.Context())
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels, MaxRetries: -1})
	var writers sync.WaitGroup
	b := &standbyBank{stop: sync.OnceFunc(func() {
		cancel()
		writers.Wait()
		client.Close()
	})}
	t.Cleanup(b.stop)
	for range 3 {
		writers.Go(func() {
			for pace := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-pace {
				_, err := client.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
					p.DecrBy(ctx, fmt.Sprint("account", rand.IntN(standbyAccounts)), 5)
					p.IncrBy(ctx, fmt.Sprint("account", rand.IntN(standbyAccounts)), 5)
					p.Incr(ctx, "transfers")
					return nil
				})
				if err == nil {
					b.acked.Add(1)
				} else if !strings.Contains(err.Error(), "READONLY") && !strings.Contains(err.Error(), "sentinel") {
					b.inDoubt.Add(1)
				}
			}
		})
	}
	return b
}

func (b *standbyBank) awaitTransfers(t *testing.T) {
	t.Helper()
	want := b.acked.Load() + 50
	must(t, harness.Await(time.Minute, func(context.Context) error {
		if got := b.acked.Load(); got < want {
			return fmt.Errorf("%d transfers, want %d", got, want)
		}
		return nil
	}))
}

func numberAt(t *testing.T, n *harness.Node, key string) int64 {
	number, _ := strconv.ParseInt(fmt.Sprint(repliesTo(t, n, "GET "+key)[0]), 10, 64)
	return number
}

func wantBalancedBank(t *testing.T, n *harness.Node) {
	t.Helper()
	var sum int64
	for i := range standbyAccounts {
		sum += numberAt(t, n, fmt.Sprint("account", i))
	}
	if sum != 0 {
		t.Fatalf("the accounts sum up to %d", sum)
	}
}

func wantClosedToClients(t *testing.T, n *harness.Node) {
	t.Helper()
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	evicted := false
	for _, line := range []string{
		"GET a", "SET a 1", "MGET a b c", "MSET a 1 b 2 c 3", "BLPOP q 0", "SCAN 0", "DBSIZE", "FLUSHALL", "HGETALL huge", "ONCE id 1 INCR a",
		"EVAL return(redis.call('incr',KEYS[1])) 1 a", "RENAME a b",
	} {
		_, _, err := conn.Do(strings.Fields(line)...)
		// A former master of Sentinel clients closes all its connections once, soon after the demotion.
		if _, replied := errors.AsType[harness.ServerError](err); err != nil && !replied && !evicted {
			evicted = true
			_, _, err = conn.Do(strings.Fields(line)...)
		}
		if err == nil || !strings.HasPrefix(err.Error(), "READONLY") {
			t.Errorf("%s: %v", line, err)
		}
	}
	for path, want := range map[string]int{"/readyz?scope=client": http.StatusServiceUnavailable, "/readyz?scope=voter": http.StatusOK, "/readyz": http.StatusOK} {
		must(t, harness.Await(refusedBound, func(context.Context) error {
			if got := httpStatus(t, n, path, ""); got != want {
				return fmt.Errorf("%s: %d, want %d", path, got, want)
			}
			return nil
		}))
	}
}

func TestStandbyTakesOver(t *testing.T) {
	t.Parallel()
	eastCluster := startShape(t, 8, 3, 2, harness.Three(1, 2)...)
	east, west := eastCluster.Nodes[0], emptyNode(t, 8, 1)
	dir := filepath.Join(t.TempDir(), "points")
	largest := "HSET huge " + strings.Repeat("f", 1_000_000) + " " + strings.Repeat("v", 4_000_000)
	repliesTo(t, east, largest, "RPUSH list"+strings.Repeat(" element", 30_000), "ACL SETUSER kept on >secret +get", "ACL SETUSER gone on", "CONFIG SET notify-keyspace-events Ex")
	must(t, dial(t, east).FunctionLoad(t.Context(), "#!lua name=lib\nredis.register_function('one', function() return 1 end)").Err())
	wantStandby(t, east, 1, "--discard", "demote")
	wantStandby(t, west, 0, "is a standby", "demote")
	awaitStandbyProblem(t, west, "is not running")
	runFollower(t, east.HTTP, dir, "1h")
	runFollower(t, west.HTTP, dir, "1h")
	bank := startStandbyBank(t, west.Client, east.Client)
	bank.awaitTransfers(t)
	awaitStandbyPoint(t, west)
	wantClosedToClients(t, west)
	if at, err := west.Metric(t.Context(), "shardkv_standby_point_timestamp_seconds"); at == 0 || err != nil {
		t.Fatalf("the metric shows no point: %v", err)
	}
	wantStandby(t, west, 0, "equals the point", "check", dir)
	wantStandby(t, west, 1, "--force", "promote", dir)
	wantBackup(t, west, 1, "shardkv: READONLY", "restore", dir, "--at", "latest", "--match", "transfers")

	switchOver := func(from, to *harness.Node) {
		start := time.Now()
		wantStandby(t, from, 0, "is a standby at", "demote")
		wantStandby(t, to, 0, "with all writes", "promote", dir)
		if s, err := to.Status(t.Context()); err != nil || s.Standby != nil {
			t.Fatalf("after the promotion: %+v, %v", s.Standby, err)
		}
		bank.awaitTransfers(t)
		t.Logf("the clients wrote again after %v", time.Since(start))
		wantStandby(t, to, 0, "already", "promote", dir)
	}
	switchOver(east, west)
	wantClosedToClients(t, eastCluster.Nodes[2])
	repliesTo(t, west, "FCALL one 0", "LPOP list", "RPUSH list last", "ACL DELUSER gone")
	if _, errs, status := west.CLI(time.Minute, "cache", "set", "3", "--size", "64MiB"); status != 0 {
		t.Fatal(errs)
	}
	switchOver(west, east)
	bank.stop()
	wantBalancedBank(t, east)
	if got := numberAt(t, east, "transfers"); got < bank.acked.Load() || got > bank.acked.Load()+bank.inDoubt.Load() {
		t.Fatalf("%d transfers are stored, of %d that were acknowledged and %d in doubt", got, bank.acked.Load(), bank.inDoubt.Load())
	}
	got := fmt.Sprint(repliesTo(t, east, "LINDEX list -1", "LLEN list", "HLEN huge", "ACL GETUSER gone", "AUTH kept secret"))
	if caches, _, _ := east.CLI(time.Minute, "cache", "list"); got != "[last 30000 1 <nil> OK]" || !strings.Contains(caches, "64") {
		t.Fatalf("back at the first site: %s\n%s", got, caches)
	}
	if points := wantBackup(t, east, 0, "increment", "list", dir); strings.Count(points, "full") != 1 {
		t.Fatalf("a switchover has begun a new chain:\n%s", points)
	}

	bank = startStandbyBank(t, east.Client, west.Client)
	bank.awaitTransfers(t)
	awaitStandbyPoint(t, west)
	for _, n := range eastCluster.Nodes {
		must(t, n.Kill())
	}
	bank.stop()
	wantStandby(t, west, 0, "are lost", "promote", dir, "--force")
	wantBalancedBank(t, west)
	if got := fmt.Sprint(repliesTo(t, west, "CONFIG GET notify-keyspace-events", "FCALL one 0")); got != "[[notify-keyspace-events xE] 1]" {
		t.Fatalf("after the forced promotion: %s", got)
	}
	must(t, eastCluster.Start())
	awaitStandbyProblem(t, east, "--discard")
	wantClosedToClients(t, east)
	wantStandby(t, east, 1, "--discard", "demote")
	wantStandby(t, east, 0, "is a standby", "demote", "--discard")
	awaitStandbyPoint(t, east)
	wantStandby(t, east, 0, "equals the point", "check", dir)
	wantBackup(t, west, 0, "verified", "verify", dir)
	wantStandby(t, east, 0, "half applied", "promote", "--as-is")
	repliesTo(t, east, "FCALL one 0")
}

func TestDeposedClusterClosesWithAGroupDown(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	cluster := startShape(t, 8, 1, 2, harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "b", Groups: []int{2}})
	east, lost, west := cluster.Nodes[0], cluster.Nodes[1], emptyNode(t, 8, 1)
	dir := filepath.Join(t.TempDir(), "points")
	wantStandby(t, west, 0, "is a standby", "demote")
	runFollower(t, east.HTTP, dir, "1h")
	awaitPoint(t, dir)
	var site backup.Site
	must(t, east.Post(t.Context(), backup.PathRole, backup.RoleRequest{}, &site))
	for _, only := range [][]shard.ID{{0, 0}, {0, 8}, {0}} {
		req := backup.RoleRequest{Cluster: site.Cluster, Only: only, Terms: []uint64{0, 0}, Next: site.Shards[:2].Discard()}
		if err := east.Post(t.Context(), backup.PathRole, req, new(backup.Site)); err == nil || !strings.Contains(err.Error(), "want") {
			t.Errorf("two states for the shards %v: %v", only, err)
		}
	}
	must(t, lost.Kill())
	wantStandby(t, west, 0, "are lost", "promote", dir, "--force")
	awaitStandbyProblem(t, east, "closed to clients")
	must(t, lost.Start())
	awaitStandbyProblem(t, east, "--discard")
	awaitSite(t, east, func(s backup.Site) bool { return !s.Shards.AnyOpen() }) // The follower closes the group that has returned.
	wantClosedToClients(t, lost)
}

func TestClosedClusterRepeatsTheRepliesOfOnce(t *testing.T) {
	t.Parallel()
	n := emptyNode(t, 8, 1, 2)
	must(t, dial(t, n).FunctionLoad(t.Context(), "#!lua name=lib\nredis.register_function('incr', function(keys) return redis.call('incr', keys[1]) end)").Err())
	repliesTo(t, n, "RPUSH list 2 1", "SET old v")
	requests := []string{
		"ONCE single # INCR a",
		"ONCE script # EVAL return(redis.call('incr',KEYS[1])) 1 a",
		"ONCE keyless # EVAL return(redis.call('incr','b')) 0",
		"ONCE function # FCALL incr 1 a",
		"ONCE wide # MSETNX c 1 d 2 e 3 f 4",
		"ONCE rename # RENAME old new",
		"ONCE sort # SORT list BY weight* STORE sorted",
		"MULTI;INCR a;INCR b;INCR c;ONCE exec # EXEC",
		"MULTI;FCALL incr 1 a;ONCE queued # EXEC",
	}
	send := func(request, number string) (reply any, err error) {
		conn := &harness.Client{Addr: n.Client}
		defer conn.Close()
		for line := range strings.SplitSeq(strings.ReplaceAll(request, "#", number), ";") {
			reply, _, err = conn.Do(strings.Fields(line)...)
		}
		return reply, err
	}
	first := map[string]string{}
	for _, request := range requests {
		reply, err := send(request, "1")
		must(t, err)
		first[request] = fmt.Sprint(reply)
	}
	dir := filepath.Join(t.TempDir(), "points")
	runFollower(t, n.HTTP, dir, "1h")
	awaitPoint(t, dir)
	awaitPoint(t, dir) // The cluster has heard of the first.
	wantStandby(t, n, 0, "is a standby at", "demote")
	for _, request := range requests {
		if reply, err := send(request, "1"); err != nil || fmt.Sprint(reply) != first[request] {
			t.Errorf("%s is repeated with %v, %v; want %s", request, reply, err, first[request])
		}
		if reply, err := send(request, "2"); err == nil || !strings.HasPrefix(err.Error(), "READONLY") {
			t.Errorf("%s is new, and gets %v, %v", request, reply, err)
		}
	}
}

// A promotion opens the shards one by one, so the libraries may still be closed when a record's shard is open.
func TestOnceDoesNotStoreTheRefusalOfAStandby(t *testing.T) {
	t.Parallel()
	const shards = 8
	n := emptyNode(t, shards, 1)
	client := dial(t, n)
	must(t, client.FunctionLoad(t.Context(), "#!lua name=lib\nredis.register_function('incr', function(keys) return redis.call('incr', keys[1]) end)").Err())
	var site backup.Site
	must(t, n.Post(t.Context(), backup.PathRole, backup.RoleRequest{}, &site))
	closing := backup.RoleRequest{Cluster: site.Cluster, Next: site.Shards.Discard()}
	for _, state := range site.Shards {
		closing.Terms = append(closing.Terms, state.Term)
	}
	open := shard.Of([]byte("a"), shards)
	closing.Next[open] = site.Shards.Open()[open]
	must(t, n.Post(t.Context(), backup.PathRole, closing, &site))

	call := func() (int64, error) { return client.Do(t.Context(), "ONCE", "id", 1, "FCALL", "incr", 1, "a").Int64() }
	if count, err := call(); err == nil || !strings.HasPrefix(err.Error(), "READONLY") {
		t.Fatalf("before the promotion: %d, %v", count, err)
	}
	wantStandby(t, n, 0, "", "promote", "--as-is")
	if count, err := call(); count != 1 {
		t.Errorf("after the promotion: %d, %v", count, err)
	}
}

func TestStandbyIsToldItsSettings(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	primary, other := emptyNode(t, 8, 1), emptyNode(t, 4, 1)
	dir := filepath.Join(t.TempDir(), "points")
	wantStandby(t, other, 0, "is a standby", "demote")
	runFollower(t, other.HTTP, dir, "1h")
	awaitStandbyProblem(t, other, "no restore point yet")
	runFollower(t, primary.HTTP, dir, "1h")
	awaitStandbyProblem(t, other, "shards = 8")
	wantStandby(t, other, 1, "shards = 8", "promote", dir, "--force")
	wantStandby(t, other, 2, "either DEST or --as-is", "promote")
	wantStandby(t, primary, 1, "no standby", "check", dir)
}
