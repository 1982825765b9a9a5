package raftnet

import (
	"time"

	"github.com/hashicorp/raft"
)

// For each follower the library makes a heartbeat every 40 to 80 ms and an append every 50 to
// 100 ms. These wake-ups are most of an idle group's cost, so a call without news blocks until
// there is news or the follower has to hear from its leader again.

// delayHeartbeat blocks while successful appends stand in for heartbeats; recordProgress resets
// its timer.
func (t *Transport) delayHeartbeat(id raft.ServerID) {
	t.mu.Lock()
	timer := time.NewTimer(t.untilHeartbeat(t.peers[id]))
	t.beats[id] = timer
	t.mu.Unlock()
	select {
	case <-timer.C:
	case <-t.Down:
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.beats[id] == timer {
		delete(t.beats, id)
	}
}

// untilHeartbeat is how long an append stands in for heartbeats yet.
func (t *Transport) untilHeartbeat(p progress) time.Duration {
	return time.Until(p.sent.Add(2 * t.quiet))
}

// delayEmptyAppend blocks until the next idle append is due. Meanwhile the library cannot send
// new entries, so it skips the append as soon as there is an entry or a commit to send.
func (t *Transport) delayEmptyAppend(id raft.ServerID, term uint64) (skip bool) {
	t.mu.Lock()
	p := t.peers[id]
	if t.term != term || p.commit < p.match || p.match != t.newest.index {
		t.mu.Unlock()
		return true
	}
	more := t.more.Next()
	t.mu.Unlock()
	timer := time.NewTimer(time.Until(t.nextIdleAppend(p.sent)))
	defer timer.Stop()
	select {
	case <-timer.C:
		return !t.Leads(term)
	case <-more:
	case <-t.Down:
	}
	return true
}

// nextIdleAppend returns when an idle follower is contacted next. All groups use the same
// instants, so the process wakes once for all of them.
func (t *Transport) nextIdleAppend(sent time.Time) time.Time {
	every := t.quiet * 3 / 2
	least := sent.Add(t.quiet / 2)
	return least.Add(every - time.Duration(least.UnixNano()%int64(every)))
}

// Appended is told of each local append, and wakes the delayed calls.
func (t *Transport) Appended(newest uint64, bytes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.newest = logEnd{newest, t.newest.bytes + int64(bytes)}
	t.more.Wake()
}
