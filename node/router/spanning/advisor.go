package spanning

import (
	"errors"
	"slices"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/router/contention"
)

// maxIdleKeys bounds txn.Plan.Idle, since a retry asks for each.
const maxIdleKeys = 4

// Advisor feeds the outcomes of a node's batches and attempts to package contention, under a lock.
// The zero value knows nothing.
type Advisor struct {
	mu         sync.Mutex
	keys       contention.Keys
	latencies  contention.Latencies
	collisions contention.Collisions
}

// AppendIdle adds those of some keys to a txn.Plan.Idle that belong there.
func (a *Advisor) AppendIdle(idle, keys []kv.Key) []kv.Key {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, key := range keys {
		if len(idle) < maxIdleKeys && a.keys.Idle(key) && !slices.Contains(idle, key) {
			idle = append(idle, key)
		}
	}
	return idle
}

// NoteAttempt learns which keys an attempt has left unchanged, and returns those that are idle.
func (a *Advisor) NoteAttempt(attempt *txn.Attempt) (idle []kv.Key) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for op := range attempt.Ops {
		changes := op.Exclusive() || op.Watched // A watch that has fired shows in no digest.
		a.keys.NoteUse(op.Key, op.Digest, changes)
		if len(idle) < maxIdleKeys && !changes && a.keys.Idle(op.Key) {
			idle = append(idle, op.Key)
		}
	}
	return idle
}

// routeOf returns false if a job should run as a transaction.
func (a *Advisor) routeOf(j *job, usualHome shard.GID) (_ route, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now().UnixMilli()
	home, ok := a.keys.Home(j.batch.Shares, now)
	if home == 0 {
		home = usualHome
	}
	late := a.latencies.Late(j.batch.Shares, home, now)
	queued := j.queued && late == 0 // A late group would hold up all who wait for the token.
	return route{home: home, late: late, caches: j.caches, pipelines: j.pipeline, queued: queued}, ok
}

func (a *Advisor) pipelinesCollide(caches kv.DBSet) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.collisions.Frequent(caches, time.Now().UnixMilli())
}

// timeout returns how long a job waits for a group before its Commit, if others suffer from the wait.
func (a *Advisor) timeout(via route) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	timeout := time.Duration(a.latencies.Timeout()) * time.Millisecond
	if via.late != 0 {
		return max(timeout, slowCommit)
	}
	return timeout
}

func (a *Advisor) usualSilence() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Duration(a.latencies.UsualSilence()) * time.Millisecond
}

// noteSteps learns how the groups have answered a commit.
func (a *Advisor) noteSteps(s *txn.SharedCommit, via route, outcome error) {
	now := time.Now().UnixMilli()
	a.mu.Lock()
	defer a.mu.Unlock()
	if via.pipelines && !via.queued && via.late == 0 {
		a.collisions.Note(via.caches, errors.Is(outcome, txn.ErrBusy), now)
	}
	for gid, e := range s.Executions {
		switch {
		case gid == via.home && via.caches != kv.DBSet{}: // It may have waited for eviction.
		case errors.Is(e.Err, txn.ErrBusy), errors.Is(e.Err, txn.ErrConflict):
		case e.Err != nil:
			a.latencies.NoteFailure(gid, now)
		case e.Took > 0:
			a.latencies.NoteAnswer(gid, e.Took, now)
		}
	}
}

func (a *Advisor) noteRefusal(j *job) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for share := range j.refusedShares {
		a.keys.NoteRefusal(share)
	}
}

func (a *Advisor) noteGivenUp(j *job) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for share := range j.refusedShares {
		a.keys.NoteGivenUp(share, time.Now().UnixMilli())
	}
}

// Contended says whether spanning batches have been refused with a key of some commands, and still try it.
func (a *Advisor) Contended(cmds []kv.Command) bool {
	const anyGroup = 1
	a.mu.Lock()
	defer a.mu.Unlock()
	home, _ := a.keys.Home([]txn.Share{{Group: anyGroup, Commands: cmds}}, time.Now().UnixMilli())
	return home == anyGroup
}
