package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"shardkv/internal/tooling/harness"
)

// churn runs a job queue at a constant rate and prints a line a minute, in which every
// column must level off. It fails if a job is lost, runs twice or meets an error.
func churn(ctx context.Context, s *scene) error {
	q := &queue{nodes: s.Nodes, value: s.value, most: s.rate * int(jobDelay/time.Second) / 3, due: map[string]time.Time{}}
	var producers, workers sync.WaitGroup
	working, stopWorkers := context.WithCancel(ctx)
	defer stopWorkers()
	producing, stopProducers := context.WithCancel(ctx)
	defer stopProducers()
	for i := range queueClients {
		producers.Go(func() {
			gap := time.Second / time.Duration(s.rate)
			_ = pause(producing, time.Duration(i)*gap)
			q.repeat(producing, i, queueClients*gap, q.enqueue)
		})
		workers.Go(func() { q.repeat(working, i, 0, q.work) })
	}
	workers.Go(func() { q.repeat(working, 0, 200*time.Millisecond, promote) })

	if err := s.watch(ctx, q); err != nil {
		return err
	}
	start := time.Now()
	stopProducers()
	producers.Wait()
	if err := harness.Await(jobDelay+readyBound, q.drained); err != nil {
		return err
	}
	stopWorkers()
	workers.Wait()
	if q.failed > 0 {
		return fmt.Errorf("%d steps of %d jobs failed", q.failed, q.last)
	}
	say(start, "waited for the last of %d jobs; each ran once", q.last)
	return nil
}

// watch prints a line a minute.
func (s *scene) watch(ctx context.Context, q *queue) error {
	fmt.Println("CPU is that of all nodes; memory, goroutines and disk are a node's mean. A full SCAN steps over the tombstones of keys.")
	fmt.Println("minute  jobs/s  p50 ms  p99 ms  CPU ms/job  anon MiB  heap MiB  goroutines  tables MiB  spare MiB  log MiB   keys  SCAN ms")
	before, err := s.usage(ctx)
	if err != nil {
		return err
	}
	minutes := time.NewTicker(time.Minute)
	defer minutes.Stop()
	for minute := 1; minute <= s.minutes; minute++ {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-minutes.C:
		}
		latency := q.takeLatency()
		now, err := s.usage(ctx)
		keys, scan, scanErr := s.scanAll()
		if err := errors.Join(err, scanErr); err != nil {
			q.fail(err)
			continue
		}
		jobs, nodes := float64(latency.Count()), float64(len(s.Nodes))
		mib := func(bytes float64) float64 { return bytes / nodes / (1 << 20) }
		fmt.Printf("%6d %7.1f %7.1f %7.1f %11.2f %9.0f %9.0f %11.0f %11.0f %10.0f %8.0f %6d %8.1f\n",
			minute, jobs/time.Minute.Seconds(), millis(latency.Quantile(0.5)), millis(latency.Quantile(0.99)), 1e3*(now.cpu-before.cpu)/jobs,
			mib(now.anonymous), mib(now.heap), now.goroutines/nodes, mib(now.tables), mib(now.spare), mib(now.log), keys, millis(scan))
		before = now
	}
	return nil
}

// usage is what all nodes take together.
type usage struct {
	cpu                float64 // seconds
	goroutines         float64
	anonymous, heap    float64 // bytes of memory; heap is the size at which the next collection starts
	tables, spare, log float64 // bytes on disk
}

func (s *scene) usage(ctx context.Context) (u usage, err error) {
	for _, n := range s.Nodes {
		m, err := n.Metrics(ctx)
		if err != nil {
			return u, err
		}
		_, anonymous, err := n.RSS()
		if err != nil {
			return u, err
		}
		u.cpu += m["process_cpu_seconds_total"]
		u.goroutines += m["go_goroutines"]
		u.heap += m["go_memstats_next_gc_bytes"]
		u.anonymous += float64(anonymous)
		walkFiles(n.Dir, func(path string, size int64) {
			switch {
			case strings.Contains(strings.TrimPrefix(path, n.Dir), "/raft/"):
				u.log += float64(size)
			case filepath.Ext(path) == ".spare":
				u.spare += float64(size)
			default:
				u.tables += float64(size)
			}
		})
	}
	return u, nil
}

// walkFiles calls visit with the bytes that each file below dir takes on disk.
func walkFiles(dir string, visit func(path string, size int64)) {
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return nil // a file that vanished meanwhile takes nothing
		}
		if info, err := d.Info(); err == nil {
			visit(path, info.Sys().(*syscall.Stat_t).Blocks*512)
		}
		return nil
	})
}

// scanAll counts the keys with SCAN, and measures how long that takes.
func (s *scene) scanAll() (keys int, took time.Duration, err error) {
	c := &client{Client: harness.Client{Addr: s.Nodes[0].Client}}
	defer c.Close()
	for start, cursor := time.Now(), "0"; ; {
		reply, err := c.do([]string{"SCAN", cursor, "COUNT", "1000"})
		if err != nil {
			return 0, 0, err
		}
		page := reply.([]any)
		keys += len(page[1].([]any))
		if cursor = page[0].(string); cursor == "0" {
			return keys, time.Since(start), nil
		}
	}
}
