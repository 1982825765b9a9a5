package raftnet

import (
	"errors"
	"io"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/wake"
)

// When a leader's process dies, its host closes its connections and refuses new ones. Followers
// that see both need not wait for their election timeouts. They still need a majority of
// pre-votes, which no follower grants while it knows a leader.

const (
	// turnsPerElection divides the election timeout into the turns in which voters campaign.
	turnsPerElection = 12
	// failoverRounds is how many turns each voter takes before the library's timeout decides.
	failoverRounds = 3
)

// leaderWatch tracks the connections of the newest leader.
type leaderWatch struct {
	lost chan struct{} // capacity 1: the last of them has closed

	mu    sync.Mutex
	state leaderState
}

type leaderState struct {
	leader raft.ServerID
	term   uint64
	conns  int    // open connections that have carried its appends
	backed string // the lowest server that got a pre-vote since the last one was opened
}

func (w *leaderWatch) load() leaderState {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state
}

// opened notes a connection's first append of a term.
func (w *leaderWatch) opened(q *raft.AppendEntriesRequest) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if q.Term > w.state.term {
		w.state = leaderState{leader: raft.ServerID(q.ID), term: q.Term}
	}
	if q.Term == w.state.term {
		w.state.conns++
		w.state.backed = ""
	}
}

// closed notes the end of a connection whose newest append was of the term; 0 if it had none.
func (w *leaderWatch) closed(term uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if term == 0 || term != w.state.term {
		return
	}
	w.state.conns--
	if w.state.conns == 0 {
		wake.Poke(w.lost)
	}
}

// granted notes a pre-vote for a candidate.
func (w *leaderWatch) granted(candidate string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.state.backed == "" || candidate < w.state.backed {
		w.state.backed = candidate
	}
}

// watchLeader starts an election whenever the leader's process has died.
func (t *Transport) watchLeader() {
	for {
		select {
		case <-t.closed:
			return
		case <-t.watch.lost:
		}
		s := t.watch.load()
		if t.disconnected(s.term) && t.refusesConnections(s.leader) {
			t.failOver(s.leader, s.term)
		}
	}
}

// disconnected reports whether this server follows in a term whose leader has no connection to it.
func (t *Transport) disconnected(term uint64) bool {
	return t.watch.load().conns == 0 && t.Follows(term)
}

// refusesConnections is false after a timeout, which overload causes too. A process that is just
// exiting, or a proxy in front of a dead one, accepts the connection and drops it.
func (t *Transport) refusesConnections(id raft.ServerID) bool {
	c, err := t.Streams.Dial(string(id), t.Election)
	if err == nil {
		c.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF)
}

// failOver forgets a dead leader and campaigns. To avoid a split vote, the voters take turns in
// the order of their ids, and one that has granted a pre-vote leaves the election to that candidate.
func (t *Transport) failOver(dead raft.ServerID, term uint64) {
	voters := t.Voters()
	survivors := slices.DeleteFunc(slices.Sorted(slices.Values(voters)), func(id raft.ServerID) bool { return id == dead })
	turn := t.Election / turnsPerElection
	wait := turn / 3 // for the others to notice
	for _, candidate := range slices.Repeat(survivors, failoverRounds) {
		if !t.disconnected(term) {
			return
		}
		if !t.Leaderless() { // also if a queued heartbeat has named it again
			t.notify(&raft.AppendEntriesRequest{RPCHeader: localHeader, Term: term})
		}
		select {
		case <-t.closed:
			return
		case <-time.After(wait):
		}
		wait = turn
		if string(candidate) != t.ID || t.watch.load().backed != "" || !t.winsPreVote(term+1, survivors, len(voters)/2+1) {
			continue
		}
		// Of two that have granted each other a pre-vote, the lower id goes on.
		if rival := t.watch.load().backed; t.disconnected(term) && (rival == "" || rival > t.ID) {
			t.Logger.Warn("the leader refuses connections, starting an election", "leader", dead)
			t.notify(&raft.TimeoutNowRequest{RPCHeader: localHeader})
		}
		return
	}
}

// winsPreVote reports whether a quorum of the voters, which include this one, would elect it in a term.
func (t *Transport) winsPreVote(term uint64, voters []raft.ServerID, quorum int) bool {
	q := raft.RequestPreVoteRequest{RPCHeader: localHeader, Term: term}
	q.ID, q.Addr = []byte(t.ID), []byte(t.ID)
	q.LastLogIndex, q.LastLogTerm = t.LastEntry()
	answers := make(chan bool, len(voters))
	for _, id := range voters {
		go func() {
			var a raft.RequestPreVoteResponse
			answers <- string(id) == t.ID || t.RequestPreVote(id, raft.ServerAddress(id), &q, &a) == nil && a.Granted
		}()
	}
	timeout := time.After(t.Election)
	votes := 0
	for left := len(voters); votes < quorum && votes+left >= quorum; left-- {
		select {
		case granted := <-answers:
			if granted {
				votes++
			}
		case <-timeout:
			return false
		case <-t.closed:
			return false
		}
	}
	return votes >= quorum
}
