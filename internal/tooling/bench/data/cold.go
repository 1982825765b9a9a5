package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"shardkv/internal/tooling/bench/load"
	"shardkv/internal/tooling/harness"
)

const (
	// One record in coldShare is read, so that few reads find a block that another has fetched.
	coldShare = 250
	// A warm-up reads each key so many times on average, since it draws them at random.
	warmupReads = 20
	// The stores take turns for so many rounds, because a machine's speed drifts.
	coldRounds, warmRounds = 3, 5
	// Filling and warming up use long pipelines, to take less time.
	bulkClients, bulkPipeline = 24, 1000
)

// subject is a running store that the scene cold measures.
type subject struct {
	name  string
	addrs []string
	dirs  []string // each holds one copy of the data
	pids  func() []int
	flush func() error // returns once the tables no longer change
	stop  func() error
	start func() error // returns once it serves
}

// cold measures the size of JSON records on disk, and reading them from there.
func cold(ctx context.Context, s *scene) error {
	ours := s.subject(ctx, "shardkv")
	err := s.withPeers(ctx, func(peers ...subject) error {
		return s.compare(ctx, append([]subject{ours}, peers...))
	})
	if err != nil {
		return err
	}
	return s.rebuild()
}

// withPeers calls run while the stores that the flags name are running.
func (s *scene) withPeers(ctx context.Context, run func(peers ...subject) error) error {
	withBaseline := func(peers ...subject) error {
		if s.older == "" {
			return run(peers...)
		}
		s.program = s.older
		return s.play(ctx, func(ctx context.Context, old *scene) error {
			return run(append(peers, old.subject(ctx, "the baseline"))...)
		})
	}
	if s.kvrocks == "" {
		return withBaseline()
	}
	return s.withKvrocks(ctx, func(kvrocks subject) error { return withBaseline(kvrocks) })
}

func (s *scene) subject(ctx context.Context, name string) subject {
	sub := subject{name: name, flush: func() error { return s.settle(ctx) }}
	for _, n := range s.Nodes {
		sub.addrs = append(sub.addrs, n.Client)
		sub.dirs = append(sub.dirs, n.Dir)
	}
	sub.pids = func() (pids []int) {
		for _, n := range s.Nodes {
			pids = append(pids, n.Pid())
		}
		return pids
	}
	sub.stop = func() error {
		for _, n := range s.Nodes {
			if _, err := n.Stop(); err != nil {
				return err
			}
		}
		return nil
	}
	sub.start = func() error {
		if err := s.Start(); err != nil {
			return err
		}
		return s.AwaitServing(readyBound)
	}
	return sub
}

// compare fills the stores and measures them.
func (s *scene) compare(ctx context.Context, subjects []subject) error {
	all := s.spec(load.Fill, recordBytes, s.mib<<20/recordBytes)
	hot := all
	hot.Keys = min(all.Keys, usualKeys)
	hot.Duration /= warmRounds
	steps := []step{
		{"records written a second, by Kvrocks without syncs", 1, func(sub subject) (float64, error) { return sub.fill(ctx, all) }},
		{"bytes of tables for a record", 1, func(sub subject) (float64, error) { return sub.recordSize(ctx, all, 0) }},
		{"the same after an idle minute", 1, func(sub subject) (float64, error) { return sub.recordSize(ctx, all, time.Minute) }},
		{"cold GETs a second", coldRounds, func(sub subject) (float64, error) { return sub.readCold(ctx, all) }},
		{"keys of a cold SCAN a second", coldRounds, func(sub subject) (float64, error) { return sub.scanCold(s.measure / coldRounds) }},
		{"pipelined GETs a second while warming up", 1, func(sub subject) (float64, error) { return sub.warmUp(ctx, hot) }},
		{"warm GETs a second", warmRounds, func(sub subject) (float64, error) { return sub.rate(ctx, hot, load.Get) }},
		{"warm SETs a second", warmRounds, func(sub subject) (float64, error) { return sub.rate(ctx, hot, load.Set) }},
	}
	for _, step := range steps {
		if err := step.takeTurns(subjects); err != nil {
			return err
		}
	}
	return nil
}

// run sends a load of records to the store.
func (sub subject) run(ctx context.Context, sp load.Spec, readAmong int) (load.Result, error) {
	sp.Addrs = sub.addrs
	return load.Run(ctx, sp, records{Store: &load.RESP{Spec: sp}, readAmong: readAmong})
}

// fill returns the records written a second, once the tables are at rest.
func (sub subject) fill(ctx context.Context, sp load.Spec) (float64, error) {
	sp.Clients, sp.Pipeline = bulkClients, bulkPipeline
	start := time.Now()
	if _, err := sub.run(ctx, sp, 0); err != nil {
		return 0, err
	}
	rate := float64(sp.Keys) / time.Since(start).Seconds()
	say(start, "%s: %d JSON records of about %d bytes written", sub.name, sp.Keys, recordBytes)
	if err := sub.flush(); err != nil {
		return 0, err
	}
	return rate, sub.restart() // A stop writes the memtables.
}

// restart starts the store again from evicted files. That also empties its own caches.
func (sub subject) restart() error {
	if err := sub.stop(); err != nil {
		return err
	}
	if _, err := sub.evict(); err != nil {
		return err
	}
	start := time.Now()
	if err := sub.start(); err != nil {
		return err
	}
	say(start, "%s: restarted from evicted files", sub.name)
	_, err := sub.evict()
	return err
}

// evict drops the store's files from the page cache, and returns the size of one copy's tables.
func (sub subject) evict() (tables float64, err error) {
	for _, dir := range sub.dirs {
		err = errors.Join(err, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			var size int64
			if err == nil && entry.Type().IsRegular() {
				size, err = evictFile(path)
			}
			if filepath.Ext(path) == ".sst" {
				tables += float64(size)
			}
			if errors.Is(err, fs.ErrNotExist) { // a running store has removed it
				return nil
			}
			return err
		}))
	}
	return tables / float64(len(sub.dirs)), err
}

// recordSize returns the bytes of tables for a record, after a time without clients.
func (sub subject) recordSize(ctx context.Context, sp load.Spec, idle time.Duration) (float64, error) {
	if err := pause(ctx, idle); err != nil {
		return 0, err
	}
	tables, err := sub.evict()
	return tables / float64(sp.Keys), err
}

// readCold returns the GETs a second from evicted files.
func (sub subject) readCold(ctx context.Context, sp load.Spec) (float64, error) {
	keys := sp.Keys
	sp.Keys = keys / coldShare
	if err := sub.restart(); err != nil {
		return 0, err
	}
	before, err := diskReads(sub.pids())
	if err != nil {
		return 0, err
	}
	start := time.Now()
	if _, err := sub.run(ctx, sp, keys); err != nil {
		return 0, err
	}
	rate := float64(sp.Keys) / time.Since(start).Seconds()
	after, err := diskReads(sub.pids())
	if err != nil {
		return 0, err
	}
	say(start, "%s: %d cold GETs, %.0f a second; %.1f KiB read for each, background work included",
		sub.name, sp.Keys, rate, float64(after-before)/1024/float64(sp.Keys))
	return rate, nil
}

// scanCold returns the keys a second that one client's SCAN gets from evicted files.
func (sub subject) scanCold(longest time.Duration) (float64, error) {
	if err := sub.restart(); err != nil {
		return 0, err
	}
	client := &harness.Client{Addr: sub.addrs[0]}
	defer client.Close()
	start := time.Now()
	cursor, keys := "0", 0
	for time.Since(start) < longest {
		reply, _, err := client.Do("SCAN", cursor, "COUNT", "1000")
		if err != nil {
			return 0, err
		}
		page := reply.([]any)
		cursor = page[0].(string)
		keys += len(page[1].([]any))
		if cursor == "0" {
			break
		}
	}
	return float64(keys) / time.Since(start).Seconds(), nil
}

// warmUp brings the keys into the caches, and returns its GETs a second.
func (sub subject) warmUp(ctx context.Context, sp load.Spec) (float64, error) {
	keys := sp.Keys
	sp.Keys *= warmupReads
	sp.Clients, sp.Pipeline = bulkClients, bulkPipeline
	start := time.Now()
	_, err := sub.run(ctx, sp, keys)
	return float64(sp.Keys) / time.Since(start).Seconds(), err
}

// rate returns the requests a second of one op.
func (sub subject) rate(ctx context.Context, sp load.Spec, op string) (float64, error) {
	sp.Op = op
	res, err := sub.run(ctx, sp, 0)
	if err != nil {
		return 0, err
	}
	if res.Errors > 0 {
		return 0, fmt.Errorf("%d requests have failed", res.Errors)
	}
	return res.PerSecond, nil
}

// rebuild measures how long a node without its disk takes to vote again.
func (s *scene) rebuild() error {
	lost := s.Nodes[2]
	if err := errors.Join(lost.Kill(), lost.Wipe(), s.AwaitServing(readyBound)); err != nil {
		return err
	}
	start := time.Now()
	if err := lost.Start(); err != nil {
		return err
	}
	err := harness.Await(copyBound, s.whole)
	if err != nil {
		return err
	}
	say(start, "shardkv: the replicas of a wiped node are rebuilt")
	return nil
}
