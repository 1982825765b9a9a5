package raftlog

import (
	"math"
	"sync"
	"sync/atomic"
)

// syncer syncs the newest append. A leader does so in the background while it replicates the
// entries (Raft thesis, 10.2.1).
//
// Every write to a segment or to the meta file waits for that sync first, so a crash can tear
// only the last append. After a failed sync nothing more is written.
type syncer struct {
	sync   func(*segmentFile) error // its flush; tests watch it
	work   sync.WaitGroup
	queue  chan *pendingSync
	next   *pendingSync                // the append that writeAsync is writing, until its sync is asked for
	newest atomic.Pointer[pendingSync] // the last one that was synced in the background, or is
}

// pendingSync is an append that is being synced in the background.
type pendingSync struct {
	first    uint64      // its first entry
	onSynced func(error) // is told when it is durable, or why it is not
	file     *segmentFile
	done     chan struct{} // closed once err is set
	err      error
}

func newSyncer() *syncer {
	s := &syncer{sync: (*segmentFile).flush, queue: make(chan *pendingSync, 1)}
	s.work.Go(func() {
		for a := range s.queue {
			a.err = s.sync(a.file)
			close(a.done)
			a.onSynced(a.err)
		}
	})
	return s
}

// close waits for the last sync and ends the goroutine; nothing may be written after it.
func (s *syncer) close() {
	close(s.queue)
	s.work.Wait()
}

// writeAsync calls write, which appends entries from first on, and moves their sync to the
// background. async is false if write asked for no sync; onSynced is not called then.
func (s *syncer) writeAsync(first uint64, onSynced func(error), write func() error) (async bool, err error) {
	s.next = &pendingSync{first: first, onSynced: onSynced, done: make(chan struct{})}
	err = write()
	async, s.next = s.next == nil, nil
	return async, err
}

// file syncs a segment: in the background during writeAsync, otherwise at once.
func (s *syncer) file(f *segmentFile) error {
	a := s.next
	if a == nil {
		return s.sync(f)
	}
	s.next, a.file = nil, f
	s.newest.Store(a)
	s.queue <- a
	return nil
}

// waitFor waits until the log is durable up to an entry that is written.
func (s *syncer) waitFor(index uint64) error {
	a := s.newest.Load()
	if a == nil || index < a.first {
		return nil
	}
	<-a.done
	return a.err
}

// durable returns the newest entry up to index that is not being synced.
func (s *syncer) durable(index uint64) uint64 {
	a := s.newest.Load()
	if a == nil {
		return index
	}
	select {
	case <-a.done:
		return index
	default:
		return min(index, a.first-1)
	}
}

// wait waits until the whole log is durable.
func (s *syncer) wait() error { return s.waitFor(math.MaxUint64) }
