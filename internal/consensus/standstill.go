package consensus

import (
	"math"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// standstill is a row of calls in which a follower took nothing of what it
// lacks. The library calls again and again while it lacks something, and sends
// it nothing while it lacks nothing, so an idle group has none.
type standstill struct {
	since time.Time // the first of them began; zero if there is none
	until time.Time // the last of them ended
	away  time.Time // the follower last failed to answer a heartbeat
	back  bool      // it has answered one since
	// copying is when the copy began that is under way, zero if none is: a
	// follower that is told to stand still would be restarted, and lose it.
	copying time.Time
}

// vain notes that a call that began at a time has ended, and that the follower
// took nothing. While it was away it could not.
func (t *transport) vain(id raft.ServerID, term uint64, began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.reach(term) {
		return
	}
	s := t.stand[id]
	if s.since.IsZero() {
		s.since = began
		if s.away.After(began) {
			s.since = s.away
		}
	}
	s.until = time.Now()
	t.stand[id] = s
}

// unheard notes that the follower does not answer a heartbeat either: it is
// away, which is not to stand still.
func (t *transport) unheard(id raft.ServerID, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.reach(term) {
		t.stand[id] = standstill{away: time.Now()}
	}
}

// heard notes that the follower has answered a heartbeat.
func (t *transport) heard(id raft.ServerID, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s, ok := t.stand[id]; ok && t.term == term {
		s.back = true
		t.stand[id] = s
	}
}

// isAway says whether the newest heartbeat to the follower has failed.
func (t *transport) isAway(id raft.ServerID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.stand[id]
	return !s.away.IsZero() && !s.back
}

// awaitReturn holds a call that failed for as long as its voter is away. The library waits
// twice as long after each failure, up to 10 s (replication.go:213), and for that long a
// voter that is back would be of no use to a majority.
func (t *transport) awaitReturn(id raft.ServerID, term uint64) {
	for t.isAway(id) && t.leads(term) && slices.Contains(t.voters(), id) {
		select {
		case <-time.After(t.quiet):
		case <-t.down:
			return
		}
	}
}

// suspend holds the standstill back while a copy is under way. It is not
// forgotten: a follower that fails every copy stands still as well.
func (t *transport) suspend(id raft.ServerID, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s, ok := t.stand[id]; ok && t.term == term {
		s.copying = time.Now()
		t.stand[id] = s
	}
}

// resume ends suspend: the standstill goes on as if the copy had taken no time.
func (t *transport) resume(id raft.ServerID, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.stand[id]
	if !t.reach(term) || s.copying.IsZero() {
		return
	}
	if !s.since.IsZero() {
		took := time.Since(s.copying)
		s.since, s.until = s.since.Add(took), s.until.Add(took)
	}
	s.copying = time.Time{}
	t.stand[id] = s
}

// standsStill is for how long the server has taken nothing of what it lacks,
// though it answers heartbeats; 0 if it gets on, or in another term. It goes by
// calls that are over: the library waits up to 10 s after one that failed, and a
// follower that came back meanwhile is not to blame.
func (t *transport) standsStill(id string, term uint64) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.stand[raft.ServerID(id)]
	if t.term != term || !s.copying.IsZero() {
		return 0
	}
	return s.until.Sub(s.since)
}

// slowPatience is how long the log waits for a follower that takes nothing. One whose store
// waits for a merge is back within it.
const slowPatience = 30 * time.Second

// slowest returns the last entry of the follower that has fewest, of those that answer and get
// on; math.MaxUint64 if there is none.
func (t *transport) slowest() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	index := uint64(math.MaxUint64)
	for id, p := range t.peers {
		if t.stand[id].away.IsZero() && time.Since(p.sent) < slowPatience {
			index = min(index, p.match)
		}
	}
	return index
}
