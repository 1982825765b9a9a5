package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
)

const (
	storedKeys = 20_000
	// MSET chooses from so many keys that its transactions rarely meet.
	wideKeys = 10_000_000
	// errorPause keeps a client whose requests fail at once from spinning.
	errorPause = 20 * time.Millisecond
)

var payload = strings.Repeat("x", 100)

// workload is what the clients of a cell send.
type workload struct {
	name, title string
	start       func(*traffic, []route) error
	jobs        bool // Its clients are the producers and workers of queues.
	throttled   bool // It runs under the quota. Transactions would time out there.
}

var workloads = []workload{
	{name: "get", title: "GET", start: commands("GET", 1, storedKeys), throttled: true},
	{name: "set", title: "SET", start: commands("SET", 1, storedKeys, payload), throttled: true},
	{name: "mget", title: "MGET of ten", start: commands("MGET", 10, storedKeys)},
	{name: "mset", title: "MSET of ten", start: commands("MSET", 10, wideKeys, payload)},
	{name: "sidekiq", title: "Sidekiq's commands", start: sidekiq.start, jobs: true},
	{name: "celery", title: "Celery's commands", start: celery.start, jobs: true},
	{name: "bullmq", title: "BullMQ", start: startBullMQ, jobs: true},
}

func workloadNames() (names []string) {
	for _, w := range workloads {
		names = append(names, w.name)
	}
	return names
}

func workloadOf(name string) workload { return workloads[slices.Index(workloadNames(), name)] }

// traffic is the running load of one cell.
type traffic struct {
	plan
	kind string

	ctx          context.Context // ends with the cell
	running      sync.WaitGroup
	pool         pool
	done, failed atomic.Int64
}

// repeat runs one client's step in a closed loop.
func (t *traffic) repeat(step func() error) {
	t.running.Go(func() {
		for t.ctx.Err() == nil {
			if err := step(); err != nil {
				t.fail(err)
				wake.Sleep(t.ctx, errorPause)
			}
		}
	})
}

func (t *traffic) fail(err error) {
	if t.ctx.Err() == nil && t.failed.Add(1) == 1 {
		fmt.Fprintln(os.Stderr, "scale: first failure of this cell:", err)
	}
}

// commands has each client send a command on width random keys, each followed by the value, if any.
func commands(name string, width, keys int, value ...string) func(*traffic, []route) error {
	return func(t *traffic, clients []route) error {
		for _, r := range clients {
			t.repeat(func() error {
				command := []string{name}
				for range width {
					command = append(command, keyName(rand.N(keys)))
					command = append(command, value...)
				}
				_, err := t.pool.send(r(command[1]), command)
				if err == nil {
					t.done.Add(1)
				}
				return err
			})
		}
		return nil
	}
}

func keyName(i int) string { return "key:" + strconv.Itoa(i) }

// storeKeys writes the keys that GET and MGET read.
func storeKeys(c *harness.Cluster) error {
	var sets [][]string
	for i := range storedKeys {
		sets = append(sets, []string{"SET", keyName(i), payload})
	}
	var p pool
	defer p.close()
	for pipeline := range slices.Chunk(sets, 500) {
		if _, err := p.send(endpoint{Addr: c.Nodes[0].Client}, pipeline...); err != nil {
			return fmt.Errorf("store the keys: %w", err)
		}
	}
	return nil
}
