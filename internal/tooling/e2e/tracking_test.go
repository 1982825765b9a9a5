//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// dialTracking returns a RESP2 connection that reads keys, and the one that gets its invalidations.
func dialTracking(t testing.TB, n *harness.Node, options string) (reader, receiver rawConn) {
	var id int64
	receiver = dialRaw(t, n).send("CLIENT ID")
	_, err := fmt.Fscanf(receiver, ":%d\r\n", &id)
	must(t, err)
	receiver.send("SUBSCRIBE __redis__:invalidate").expect("*3 $9 subscribe $20 __redis__:invalidate :1")
	return dialRaw(t, n).send(fmt.Sprintf("CLIENT TRACKING ON REDIRECT %d %s", id, options)).expect("+OK"), receiver
}

// invalidation reads one message, and returns its key, or "" if it is for all keys.
func (c rawConn) invalidation() (key string) {
	c.t.Helper()
	var n int
	var kind rune
	_, err := fmt.Fscanf(c.expect("*3 $7 message $20 __redis__:invalidate"), "%c%d\r\n", &kind, &n)
	if must(c.t, err); n == 1 {
		_, err = fmt.Fscanf(c, "$%d\r\n%s\r\n", &n, &key)
		must(c.t, err)
	}
	return key
}

// If this fails, rueidis with its defaults caches nothing, or keeps a value that another node has replaced.
func TestClientCacheFollowsAKey(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, g := threeAndGateway(t)
	var at api.Location
	must(t, g.Get(t.Context(), "/v1/locate?key=k", &at))
	cache, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{g.Client}})
	must(t, err)
	defer cache.Close()
	awaitCached := func(want string) {
		t.Helper()
		must(t, harness.Await(time.Minute, func(ctx context.Context) error {
			reply := cache.DoCache(ctx, cache.B().Get().Key("k").Cache(), time.Hour)
			if got, err := reply.ToString(); got != want || !reply.IsCacheHit() {
				return fmt.Errorf("got %q, %v, from the cache: %v; want %q", got, err, reply.IsCacheHit(), want)
			}
			return nil
		}))
	}
	writer := c.Nodes[0]
	write := func(want string, args ...string) {
		t.Helper()
		awaitReplyWith(t, writer, "OK", args...)
		awaitCached(want)
	}
	awaitCached("")
	write("plain", "SET", "k", "plain")
	write("", "SET", "k", "expiring", "PX", "100")
	write("two-phase", "MSET", "a", "", "b", "", "c", "", "k", "two-phase")
	write("", "FLUSHALL")
	expectCLI(t, g, 0, "", "group", "move", fmt.Sprint(at.Shard), fmt.Sprint(3-at.GID), "--wait")
	write("moved", "EVAL", "return redis.call('set', 'k', 'moved')", "0")
	victim := leader(t, c, 3-at.GID)
	must(t, victim.Kill())
	writer = c.Nodes[(slices.Index(c.Nodes, victim)+1)%3]
	write("elected", "SET", "k", "elected")
	gaps, err := g.Metric(t.Context(), "shardkv_change_stream_gaps_total")
	must(t, err)
	t.Log("gaps, which only a slow host causes:", gaps)
}

func TestNoLoopHidesAClientsOwnWrites(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, g := threeAndGateway(t)
	writer, receiver := dialTracking(t, g, "BCAST PREFIX {k} NOLOOP")
	writer.send("SET {k}1 v").expect("+OK").send("MSET a v b v c v {k}2 v").expect("+OK").send("EVAL redis.call([[sadd]],[[{k}3]],1) 0").expect("$-1")
	must(t, harness.Await(time.Minute, func(context.Context) error {
		awaitReplyWith(t, c.Nodes[0], "OK", "SET", "{k}other", "v")
		switch key := receiver.invalidation(); key {
		case "":
			return errors.New("a gap")
		case "{k}other":
		default:
			t.Errorf("the writer of %s is told", key)
		}
		return nil
	}))
}

// BenchmarkInvalidation measures from sending a SET to the invalidation at another node, which
// holds no replica, beside the time of the SET itself.
func BenchmarkInvalidation(b *testing.B) {
	c, g := threeAndGateway(b)
	writer := dialRaw(b, c.Nodes[0]).send("SET k v").expect("+OK")
	reader, receiver := dialTracking(b, g, "")
	var writes, invalidations []time.Duration
	for b.Loop() {
		reader.send("EXISTS k").expect(":1")
		start := time.Now()
		writer.send("SET k v").expect("+OK")
		writes = append(writes, time.Since(start))
		receiver.invalidation()
		invalidations = append(invalidations, time.Since(start))
	}
	slices.Sort(writes)
	slices.Sort(invalidations)
	b.ReportMetric(writes[b.N/2].Seconds()*1000, "set-p50-ms")
	b.ReportMetric(invalidations[b.N/2].Seconds()*1000, "invalidation-p50-ms")
	b.ReportMetric(invalidations[b.N*99/100].Seconds()*1000, "invalidation-p99-ms")
}
