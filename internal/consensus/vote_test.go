package consensus

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// If this fails, a group has no leader though a majority of its voters runs: the one with the
// longest log is refused by those that have not heard that it is a voter.
func TestVoteForOneWhosePromotionWasMissed(t *testing.T) {
	for name, c := range map[string]struct {
		voters, nonvoters, strangers []string // all know the non-voters, nobody a stranger
		behind                       []string // miss all promotions; with x, a majority
	}{
		"a non-voter":        {voters: []string{"a", "b"}, nonvoters: []string{"x"}, behind: []string{"b"}},
		"a stranger":         {voters: []string{"a", "b"}, strangers: []string{"x"}, behind: []string{"b"}},
		"its own one missed": {voters: []string{"a", "b", "c", "d"}, nonvoters: []string{"e", "f", "x"}, behind: []string{"b", "e", "f"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, w := context.Background(), newWorld(t)
				must := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				l := w.form(c.voters...)
				if l.c.ID != "a" {
					w.same()
					must(l.Transfer(ctx, "a"))
					l = w.leader(l.c.ID)
				}
				for _, id := range c.nonvoters {
					w.start(id)
					must(l.AddNonvoter(ctx, id))
				}
				w.propose(l, "before")
				w.same("before")
				for _, id := range c.behind {
					w.stop(id)
				}
				for _, id := range c.strangers {
					w.start(id)
				}
				must(l.AddVoter(ctx, "x"))
				for _, id := range c.nonvoters {
					must(l.AddVoter(ctx, id)) // nothing happens for x
				}
				w.propose(l, "promoted")
				w.same("before", "promoted")
				for _, id := range w.others(w.replicas["x"]) {
					w.stop(id)
				}
				for _, id := range c.behind {
					w.start(id)
				}
				w.propose(w.leader(), "after")
				w.same("before", "promoted", "after")
			})
		})
	}
}

// If this fails, a server that was removed ends the term of a sound leader: because it has
// not heard of its removal, or because a handover from before has reached it late.
func TestRemovedServerDeposesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c", "d")
		w.propose(l, "x")
		w.same("x")
		gone, term := w.others(l)[0], l.Term()
		w.stop(gone)
		if err := l.Remove(t.Context(), gone); err != nil {
			t.Fatal(err)
		}
		pass(10 * time.Second) // the leader has given up telling it
		w.start(gone)
		late := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(l.c.ID)}}
		if err := l.trans.TimeoutNow(raft.ServerID(gone), raft.ServerAddress(gone), late, new(raft.TimeoutNowResponse)); err != nil {
			t.Fatal(err)
		}
		pass(10 * time.Second)
		if l.Term() != term {
			t.Errorf("term %d has become %d", term, l.Term())
		}
	})
}

// If this fails, a group of two whose leader was to leave while the other was away never
// has a leader again.
func TestLeaderDoesNotRemoveItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b")
		other := w.others(l)[0]
		w.stop(other)
		if err := l.Remove(t.Context(), l.c.ID); err == nil {
			t.Fatal("it was removed without a majority")
		}
		w.start(other)
		w.propose(w.leader(), "x")
	})
}

// If this fails, the caller looks for another leader where there can be none, or a group
// loses its last voter.
func TestLastVoterIsNotRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a")
		if err := l.Remove(t.Context(), "a"); !errors.Is(err, ErrOverloaded) {
			t.Errorf("%v, want %v", err, ErrOverloaded)
		}
		w.propose(l, "x")
	})
}

// If this fails, three of four voters elect nobody: the longest log is on a server
// that this very log has removed.
func TestRemovalReachedOnlyTheRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c", "d")
		w.propose(l, "x")
		w.same("x")
		removed, term, last := w.replicas[w.others(l)[0]], l.Term(), l.raft.LastIndex()
		rest := slices.DeleteFunc(l.Status().Servers, func(s Server) bool { return s.ID == removed.c.ID })
		w.stop(l.c.ID)
		w.plant(removed.c.ID, term, &raft.Log{Index: last + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(configurationOf(rest))})
		w.propose(w.leader(removed.c.ID), "y")
		w.stop(removed.c.ID)
		w.same("x", "y")
	})
}

// If this fails, two of three voters elect nobody: they have a promotion that was never
// committed, and the promoted server has a later leader's entry in its place.
func TestPromotionWasOverwritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c")
		w.start("x")
		if err := l.AddNonvoter(t.Context(), "x"); err != nil {
			t.Fatal(err)
		}
		w.propose(l, "before")
		w.same("before")
		term, last, servers := l.Term(), l.raft.LastIndex(), l.Status().Servers
		servers[3].Voter = true
		w.stop(l.c.ID)
		for _, id := range w.others(l) {
			entry := &raft.Log{Index: last + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(configurationOf(servers))}
			if id == "x" {
				entry = &raft.Log{Index: last + 1, Term: term + 1, Type: raft.LogNoop}
			}
			w.plant(id, term, entry)
		}
		w.propose(w.leader("x"), "after")
		w.same("before", "after")
	})
}

// plant sends a server one entry, as the last act of a leader that then dies.
func (w *world) plant(id string, prevTerm uint64, entry *raft.Log) {
	w.t.Helper()
	sender := w.start("sender")
	defer w.stop("sender")
	q := &raft.AppendEntriesRequest{RPCHeader: headerOf("sender"), Term: entry.Term, PrevLogEntry: entry.Index - 1, PrevLogTerm: prevTerm, Entries: []*raft.Log{entry}}
	var a raft.AppendEntriesResponse
	if err := sender.trans.Endpoint.AppendEntries(raft.ServerID(id), raft.ServerAddress(id), q, &a); err != nil || !a.Success {
		w.t.Fatal(a, err)
	}
}
