//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
)

// keepFillingCache writes to each node in turn. A write may fail only because nodes restart.
func keepFillingCache(t *testing.T, c *harness.Cluster, db int) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	targets := clientTargets(c)
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; wake.Sleep(ctx, 20*time.Millisecond); i++ {
			conn := harness.Client{Addr: targets[i%len(targets)].Addr}
			_, _, err := conn.Do("SELECT", fmt.Sprint(db))
			if err == nil {
				_, _, err = conn.Do("SET", fmt.Sprint("filler:", i), strings.Repeat("x", 10_000), "EX", "9000")
			}
			conn.Close()
			if text := fmt.Sprint(err); strings.Contains(text, "OOM") {
				t.Errorf("write %d to the cache: %s", i, text)
			}
		}
	})
	stop = func() {
		cancel()
		writer.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// awaitEviction waits until the only cache evicts a key and is near its size.
func awaitEviction(t *testing.T, n *harness.Node) {
	t.Helper()
	now := onlyCache(t, n)
	must(t, harness.Await(time.Minute, func(context.Context) error {
		before := now
		now = onlyCache(t, n)
		if now.Evicted <= before.Evicted || now.Used > now.Size*3/2 {
			return fmt.Errorf("the cache does not keep up: %+v", now)
		}
		return nil
	}))
}

func onlyCache(t *testing.T, n *harness.Node) adminapi.Cache {
	return cliJSON[[]adminapi.Cache](t, n, "cache", "list")[0]
}

// overfillCache writes 2 MB to the only cache, and returns it once it has evicted more keys.
func overfillCache(t *testing.T, n *harness.Node, db int) adminapi.Cache {
	before := onlyCache(t, n)
	writes := []string{fmt.Sprint("SELECT ", db)}
	for i := range 200 {
		writes = append(writes, fmt.Sprintf("SET page:%d:%d %s EX 9000", before.Evicted, i, strings.Repeat("x", 10_000)))
	}
	repliesTo(t, n, writes...)
	must(t, harness.Await(time.Minute, func(context.Context) error {
		if now := onlyCache(t, n); now.Evicted <= before.Evicted {
			return fmt.Errorf("nothing was evicted: %+v", now)
		}
		return nil
	}))
	return onlyCache(t, n)
}
