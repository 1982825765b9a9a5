package raftnet

import (
	"time"

	"github.com/hashicorp/raft"
)

// A follower that the majority does not need is served late, so that several entries share one
// message, one sync and one transaction of its store.
const (
	// The leader checks after each step whether the follower is needed. A step is batchStepFactor
	// times the last append, within these bounds. If another follower fails, an entry waits
	// for two steps at most.
	batchStep       = 4 * time.Millisecond
	maxBatchStep    = 25 * time.Millisecond
	batchStepFactor = 4

	// The delay ends at the first of these limits.
	maxBatchDelay   = 150 * time.Millisecond
	batchIdle       = 50 * time.Millisecond // without a new entry
	maxBatchEntries = MaxAppendEntries / 2
	maxBatchBytes   = 128 << 10

	// followerReadWindow is for how long after a follower read the delay is one batchStep.
	followerReadWindow = time.Second
)

// logEnd is how far our own log has come.
type logEnd struct {
	index uint64 // of the entry that it was given last
	bytes int64  // that it was given since it was opened
}

// canBatch reports whether a follower at match lacks little, and a majority has index without
// it. It is first called before that follower's answer is recorded, so two that answer together
// are not both delayed.
func (t *Transport) canBatch(id raft.ServerID, term, match, index uint64) bool {
	if !t.Leads(term) || t.urgent.Load() > 0 {
		return false
	}
	voters := t.Voters()
	t.mu.Lock()
	defer t.mu.Unlock()
	have := 0
	for _, v := range voters {
		if string(v) == t.ID || v != id && t.peers[v].match >= index {
			have++
		}
	}
	return t.term == term && t.newest.index <= match+maxBatchEntries && 2*have > len(voters)
}

// delayForBatch holds back a follower's answer for as long as the others acknowledge each entry
// within one step. took is the duration of its last append.
func (t *Transport) delayForBatch(id raft.ServerID, term, match uint64, took time.Duration) {
	step := min(max(batchStep, batchStepFactor*took), maxBatchStep)
	if t.followersRead() {
		step = batchStep
	}
	begin := t.end()
	before, began := begin, time.Now()
	for i, grown := 0, began; time.Since(began)+step <= maxBatchDelay; i++ {
		select {
		case <-time.After(step):
		case <-t.Down:
			return
		}
		now := t.end()
		if now != before {
			grown = time.Now()
		}
		idle := i > 0 && now == begin || time.Since(grown) >= batchIdle // there is nothing to gather
		if idle || t.followersRead() || now.bytes-begin.bytes > maxBatchBytes || !t.canBatch(id, term, match, before.index) {
			return
		}
		before = now
	}
}

// end returns the end of our own log.
func (t *Transport) end() logEnd {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.newest
}

// followersRead says whether readers may be waiting for a follower's log.
func (t *Transport) followersRead() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.followerRead) < followerReadWindow
}

// NoteFollowerRead shortens the delays for a while, because readers wait for followers.
func (t *Transport) NoteFollowerRead() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.followerRead = time.Now()
}

// Expedite turns all delays off until done is called.
func (t *Transport) Expedite() (done func()) {
	t.urgent.Add(1)
	return func() { t.urgent.Add(-1) }
}
