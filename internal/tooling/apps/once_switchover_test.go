//go:build apps

package apps

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// countInPipelines checks each reply, so it fails at the first INCR that is doubled or lost.
const countInPipelines = `
import os, sys, threading
from concurrent.futures import ThreadPoolExecutor
from redis.sentinel import Sentinel
from once import once

sentinels = [address.split(":") for address in os.environ["SENTINELS"].split(",")]
client = once(Sentinel([(host, int(port)) for host, port in sentinels]).master_for("mymaster"))
stop = threading.Event()

def count(worker):
    rounds = 0
    while not stop.is_set():
        rounds += 1
        pipe = client.pipeline(transaction=False)
        for key in range(100):
            pipe.incr(f"count:{worker}:{key}")
        replies = pipe.execute()
        assert set(replies) == {rounds}, (rounds, replies)
    return 100 * rounds

with ThreadPoolExecutor() as pool:
    counts = pool.map(count, range(4))
    sys.stdin.read()
    stop.set()
    print(sum(counts), "INCRs ran once")
`

func TestOnceThroughSwitchovers(t *testing.T) {
	const switchovers = 4
	dir := filepath.Join(t.TempDir(), "points")
	var sites []*harness.Node
	var sentinels []string
	for i := range 2 {
		c, err := harness.New(t.TempDir(), harness.Settings{Shards: 64, CtrlerReplicas: 1, GroupReplicas: 1}, harness.Three(groups...)[0])
		must(t, err)
		t.Cleanup(func() { must(t, c.Close()) })
		n := c.Nodes[0]
		must(t, n.AddSentinelPort())
		must(t, c.Start())
		awaitHealthy(t, c)
		if i == 1 {
			admin(t, n, "standby", "demote")
		}
		follower, err := harness.Run(filepath.Join(t.TempDir(), "follow.log"), nil, "--addr", n.HTTP, "backup", "follow", dir, "--every", "1s")
		must(t, err)
		t.Cleanup(func() { _, _ = follower.End(syscall.SIGKILL) }) // it may have ended
		sites = append(sites, n)
		sentinels = append(sentinels, n.Sentinel)
	}
	t.Setenv("SENTINELS", strings.Join(sentinels, ","))
	p := start(t, "mymaster", nil, "python", "-c", countInPipelines)
	for i := range switchovers {
		from, to := sites[i%2], sites[1-i%2]
		later := time.Now().Add(3 * time.Second) // The program writes meanwhile.
		must(t, harness.Await(bound, func(ctx context.Context) error {
			s, err := to.Status(ctx)
			if err != nil || s.Standby == nil {
				return fmt.Errorf("no standby: %v", err)
			}
			if point, _ := time.Parse(time.RFC3339, s.Standby.Point); !point.After(later) {
				return fmt.Errorf("the standby is at %+v", s.Standby)
			}
			return nil
		}))
		admin(t, from, "standby", "demote")
		admin(t, to, "standby", "promote", dir)
	}
	must(t, p.input.Close())
	t.Log(p.wait(t))
}
