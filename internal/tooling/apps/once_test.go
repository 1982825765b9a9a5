//go:build apps

package apps

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

const (
	onceFaults = 20
	// outage is how long two hosts stay down. It exceeds client.timeout, so the third answers with errors.
	outage = 8 * time.Second
	// jobsInStep shows that a program works.
	jobsInStep = 50
)

// onceWriter is a program that uses a file of deploy/clients. It queues and runs jobs until its input ends.
type onceWriter struct {
	*program
	name string
	jobs *ledger
}

// oncePrograms returns the command lines of the writers, by name.
func oncePrograms() map[string][]string {
	return map[string][]string{
		"redis-py": {"python", "once_client.py"},
		"ioredis":  {"node", "once_client.js"},
		"go-redis": {"once_client"},
		"BullMQ":   {"node", "once_bullmq.js"},
	}
}

func startWriter(t *testing.T, addr, name string, args []string) onceWriter {
	p, jobs := startReady(t, addr, append(args, name))
	return onceWriter{p, name, jobs}
}

// startSentinelWriters starts each of the programs.
func startSentinelWriters(t *testing.T, sentinels ...string) (writers []onceWriter) {
	t.Setenv("SENTINELS", strings.Join(sentinels, ","))
	for name, args := range oncePrograms() {
		writers = append(writers, startWriter(t, "mymaster", name, args))
	}
	awaitProgress(t, jobsInStep, writers...)
	return writers
}

// awaitProgress waits until each writer has queued and run more jobs.
func awaitProgress(t *testing.T, more int, writers ...onceWriter) {
	t.Helper()
	var before []totals
	for _, w := range writers {
		before = append(before, w.jobs.await(t, w.name, func(totals) bool { return true }))
	}
	for i, w := range writers {
		w.jobs.await(t, w.name+" works", func(n totals) bool { return n.queued >= before[i].queued+more && n.ran >= before[i].ran+more })
	}
}

// finish stops the writers, and requires that each job ran once and that nothing failed.
func finish(t *testing.T, writers ...onceWriter) {
	for _, w := range writers {
		must(t, w.input.Close())
	}
	for _, w := range writers {
		events := strings.Count(w.wait(t), "event ")
		t.Logf("%s: %+v, %d errors, %d events of failed connections", w.name, w.jobs.totals, len(w.jobs.errors), events)
		w.jobs.requireExact(t, w.name)
	}
}

func (l *ledger) requireExact(t *testing.T, name string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := l.totals; n.ran != n.queued || n.missing+n.repeated+n.failed+len(l.errors) > 0 {
		t.Errorf("%s: %+v, with the errors %q", name, n, l.errors)
	}
}

// BullMQ has scripts, blocking pops and duplicates of its own, which no row of clientRows has together.
func TestBullMQThroughFaultyProxy(t *testing.T) {
	const every = 20 // requests, on average
	c := startCluster(t)
	p := startFaultyProxy(t, c.Nodes[0].Client, func(_ int, r request) mishap {
		if choices := r.mishaps(); rand.IntN(every) == 0 {
			return choices[rand.IntN(len(choices))]
		}
		return noMishap
	}, func() {})
	w := startWriter(t, p.addr, "BullMQ", oncePrograms()["BullMQ"])
	awaitProgress(t, 300, w)
	finish(t, w)
}

// If this fails, a connection returns to redis-py's pool with the state of a WATCH that failed.
func TestOnceForgetsAFailedWatch(t *testing.T) {
	const source = `
import os, redis, unittest
from once import once

check = unittest.TestCase()
client = once(redis.from_url(os.environ["REDIS_URL"]))
with client.pipeline() as pipe:
    check.assertRaisesRegex(redis.ResponseError, "watches at most", pipe.watch, "k" * 2**20)
check.assertEqual(client.pipeline().incr("count").execute(), [1])
`
	c := startCluster(t)
	start(t, c.Nodes[0].Client, nil, "python", "-c", source).wait(t)
}

func TestOnceThroughFailovers(t *testing.T) {
	c := newCluster(t)
	var sentinels []string
	for _, n := range c.Nodes {
		must(t, n.AddSentinelPort())
		sentinels = append(sentinels, n.Sentinel)
	}
	must(t, c.Start())
	awaitHealthy(t, c)
	writers := startSentinelWriters(t, sentinels...)
	stopMoves := moveShards(t, c)

	for i := range onceFaults {
		master := slices.Index(c.Nodes, masterOf(t, c))
		host := func(offset int) *harness.Node { return c.Nodes[(master+offset)%len(c.Nodes)] }
		victims := [][]*harness.Node{{host(0)}, {host(0), host(1)}, {host(0)}, {host(1), host(2)}, {host(1)}}[i%5]
		fault := hostFaults[i%len(hostFaults)]
		start := time.Now()
		for _, n := range victims {
			must(t, fault.inject(n))
		}
		if len(victims) == 1 {
			awaitProgress(t, jobsInStep, writers...)
		} else {
			<-time.After(outage)
		}
		for _, n := range victims {
			must(t, fault.heal(n))
		}
		t.Logf("%d of the hosts %s for %.1f s; the master among them: %v", len(victims), fault.name, time.Since(start).Seconds(), victims[0] == host(0))
		awaitProgress(t, jobsInStep, writers...)
		for _, n := range c.Nodes {
			awaitReply(t, n.Client, "OK", "SET", "back", n.Name)
		}
	}

	if moves := stopMoves(); moves < onceFaults {
		t.Errorf("only %d moves", moves)
	}
	finish(t, writers...)
	awaitHealthy(t, c)
	admin(t, c.Nodes[0], "verify")
}

var hostFaults = []struct {
	name         string
	inject, heal func(*harness.Node) error
}{
	{"killed", (*harness.Node).Kill, (*harness.Node).Start},
	{"frozen", (*harness.Node).Pause, (*harness.Node).Resume},
}

// masterOf returns the node that Sentinel names to the programs.
func masterOf(t *testing.T, c *harness.Cluster) (master *harness.Node) {
	client := &harness.Client{Addr: c.Nodes[0].Sentinel}
	defer client.Close()
	must(t, harness.Await(bound, func(context.Context) error {
		reply, _, err := client.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
		for _, n := range c.Nodes {
			if host, port, _ := net.SplitHostPort(n.Client); fmt.Sprint(reply) == fmt.Sprint([]string{host, port}) {
				master = n
				return nil
			}
		}
		return fmt.Errorf("no master: %v, %v", reply, err)
	}))
	return master
}

// moveShards keeps moving the shards of the writers' busiest keys. The returned function
// stops that, and counts the moves that were seen to end.
func moveShards(t *testing.T, c *harness.Cluster) (stop func() int) {
	var shards []string
	for name := range oncePrograms() {
		for _, key := range []string{name + ":jobs", name + ":shared", "bull:" + name + ":wait"} {
			shards = append(shards, strconv.Itoa(shardOf(t, c.Nodes[0], key)))
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	moves := 0
	var mover sync.WaitGroup
	mover.Go(func() {
		for tick := time.Tick(time.Second); ctx.Err() == nil; <-tick {
			// The move is refused if the node is down, or if the group has the shard already.
			shard := shards[rand.IntN(len(shards))]
			gid := strconv.Itoa(groups[rand.IntN(len(groups))])
			if _, _, status := c.Nodes[rand.IntN(len(c.Nodes))].CLI(outage, "group", "move", shard, gid, "--wait"); status == 0 {
				moves++
			}
		}
	})
	t.Cleanup(mover.Wait)
	return func() int {
		cancel()
		mover.Wait()
		t.Logf("%d shards moved", moves)
		return moves
	}
}

func shardOf(t *testing.T, n *harness.Node, key string) int {
	var location struct{ Shard int }
	must(t, n.Get(t.Context(), "/v1/locate?key="+key, &location))
	return location.Shard
}

// TestOnceOnInitCluster has TLS, the user app, and a host for each node.
func TestOnceOnInitCluster(t *testing.T) {
	h, isolated := emulateHosts(t, 3)
	if !isolated {
		return
	}
	h.startCluster()
	takeClientSettings(t)
	writers := startSentinelWriters(t, "10.0.0.1:26379", "10.0.0.2:26379", "10.0.0.3:26379")
	for _, fault := range []struct{ inject, heal string }{
		{"kill -KILL $(cat /run/host-$1.pid)", "on $1 'systemctl enable --now shardkv'"},
		{"kill -STOP $(cat /run/host-$1.pid)", "kill -CONT $(cat /run/host-$1.pid)"},
	} {
		master := h.await(1, "shardkv locate key -o json", `"leader":"host-(\d)"`)[1]
		h.run(fault.inject, master)
		awaitProgress(t, jobsInStep, writers...)
		h.run(fault.heal, master)
		h.await(1, "shardkv status --check", "")
	}
	finish(t, writers...)
}
