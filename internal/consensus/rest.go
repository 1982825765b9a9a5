package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// For each follower the library calls AppendEntries every 40 to 80 ms with a heartbeat
// and every 50 to 100 ms with an append, even when there is nothing to tell. To wake an
// idle process that often costs more than what it then does. So where a call would tell
// the follower nothing new, its goroutine rests in it: until the follower has to hear
// from its leader again, or until there is something to tell.

// restBeat holds a heartbeat back for as long as appends succeed often enough to stand in
// for it: each puts the timer off (see note). Then the heartbeat counts as a success, and
// the library's next one is sent. So a follower that falls silent counts as present no
// longer than if its heartbeats had been left out one by one.
func (t *transport) restBeat(id raft.ServerID) {
	t.mu.Lock()
	timer := time.NewTimer(t.untilBeat(t.peers[id]))
	t.beats[id] = timer
	t.mu.Unlock()
	select {
	case <-timer.C:
	case <-t.down:
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.beats[id] == timer {
		delete(t.beats, id)
	}
}

// untilBeat is how long an append stands in for heartbeats yet.
func (t *transport) untilBeat(p progress) time.Duration { return time.Until(p.sent.Add(2 * t.quiet)) }

// restAppend holds an empty append back until the next one is due. While it does, the
// library does not look whether the log has entries for the follower. So it leaves the
// append out, and lets the library look, as soon as the log gets an entry; and at once
// if the follower lacks an entry or does not know of a commit.
func (t *transport) restAppend(id raft.ServerID, term uint64) (leftOut bool) {
	t.mu.Lock()
	p := t.peers[id]
	if t.term != term || p.commit < p.match || p.match != t.newest.index {
		t.mu.Unlock()
		return true
	}
	if t.more == nil {
		t.more = make(chan struct{})
	}
	more := t.more
	t.mu.Unlock()
	timer := time.NewTimer(time.Until(t.due(p.sent)))
	defer timer.Stop()
	select {
	case <-timer.C:
		return !t.leads(term)
	case <-more:
	case <-t.down:
	}
	return true
}

// due is when a follower gets its next append if there is nothing to tell, after one that
// was sent at a given time. All groups take the same moments, the multiples of 1.5 times
// quiet, and so wake the process together.
func (t *transport) due(sent time.Time) time.Time {
	every := t.quiet * 3 / 2
	least := sent.Add(t.quiet / 2)
	return least.Add(every - time.Duration(least.UnixNano()%int64(every)))
}

// appended is called after each append to our own log: it ends the rest of those that
// wait for something to tell.
func (t *transport) appended(newest uint64, bytes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.newest = logEnd{newest, t.newest.bytes + int64(bytes)}
	if t.more != nil {
		close(t.more)
		t.more = nil
	}
}

// A follower is spare while a majority has the log without it. It then rests, and what comes
// meanwhile reaches it in one append, with one message, one sync and one transaction of its
// store; each entry by itself would cost that.
const (
	// spareStep is how long it rests before the leader looks whether it is still spare; on a
	// busy machine spareTimes as long as its append took, up to spareStepMost. If another
	// follower falls silent, an entry waits for two steps at most.
	spareStep     = 4 * time.Millisecond
	spareTimes    = 4
	spareStepMost = 25 * time.Millisecond
	// spareRest bounds the whole rest, in which each of many groups on busy nodes makes some
	// ten entries. An idle follower hears nothing for as long (see due).
	spareRest = 150 * time.Millisecond
	// spareLull is how long after the last entry it ends: there is a commit to tell.
	spareLull = 50 * time.Millisecond
	// spareLag and spareBytes are how much it may lack to rest: no more than goes into one
	// small append. Who has to catch up does not rest.
	spareLag   = maxAppendEntries / 2
	spareBytes = 128 << 10
	// readersStay is for how long a rest is one spareStep after a follower has served reads.
	readersStay = time.Second
)

// logEnd is how far our own log has come.
type logEnd struct {
	index uint64 // of the entry that it was given last
	bytes int64  // that it was given since it was opened
}

// spare says whether a follower that has the log up to match may rest: it lacks little, and
// a majority of the voters has the log up to index without it. It is first asked before
// that one's own answer is noted: of two that answer at once none is spare.
func (t *transport) spare(id raft.ServerID, term, match, index uint64) bool {
	if !t.leads(term) || t.urgent.Load() > 0 {
		return false
	}
	voters := t.voters()
	t.mu.Lock()
	defer t.mu.Unlock()
	have := 0
	for _, v := range voters {
		if string(v) == t.id || v != id && t.peers[v].match >= index {
			have++
		}
	}
	return t.term == term && t.newest.index <= match+spareLag && 2*have > len(voters)
}

// restSpare holds back the answer of a spare follower, whose append up to match took so
// long, while the others take each entry within a step.
func (t *transport) restSpare(id raft.ServerID, term, match uint64, took time.Duration) {
	step := min(max(spareStep, spareTimes*took), spareStepMost)
	if t.followersRead() {
		step = spareStep
	}
	begin := t.end()
	before, began := begin, time.Now()
	for i, grown := 0, began; time.Since(began)+step <= spareRest; i++ {
		select {
		case <-time.After(step):
		case <-t.down:
			return
		}
		now := t.end()
		if now != before {
			grown = time.Now()
		}
		idle := i > 0 && now == begin || time.Since(grown) >= spareLull // there is nothing to gather
		if idle || t.followersRead() || now.bytes-begin.bytes > spareBytes || !t.spare(id, term, match, before.index) {
			return
		}
		before = now
	}
}

// end returns the end of our own log.
func (t *transport) end() logEnd {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.newest
}

// followersRead says whether readers may be waiting for a follower's log.
func (t *transport) followersRead() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.asked) < readersStay
}

// NoteFollowerRead tells a leader that a follower serves reads, so that for a while none is
// left far behind.
func (r *Replica) NoteFollowerRead() {
	r.trans.mu.Lock()
	defer r.trans.mu.Unlock()
	r.trans.asked = time.Now()
}
