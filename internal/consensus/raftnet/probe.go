package raftnet

import (
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/version"
)

// A link with a wrong MTU loses large packets and carries small ones, so heartbeats keep a leader
// that can neither replicate nor serve. Late appends do not prove that fault: a slow disk or a huge
// entry delays them too, and would under any leader. So a leader probes each follower with a
// few large packets, which the follower returns without asking its library or its disk.

const (
	// smallProbe fills a packet of the usual 1,500 bytes, and largeProbe a jumbo frame. The large one
	// is sent only to a follower in doubt, to keep an idle group cheap.
	smallProbe = 2 << 10
	largeProbe = 10 << 10
	// lostProbes is how many probes in a row must time out before the link counts as faulty.
	lostProbes = 2
	// abstainCalls is how many calls long a leader that has given up leaves elections to the others.
	abstainCalls = 3
	// stayCalls is how many calls long it is remembered that a leader has given up.
	stayCalls = 150
)

// probe is both the request and its answer. An empty one says that its sender gives up the lead.
type probe struct {
	raft.RPCHeader
	size int
}

// GetRPCHeader implements raft.WithRPCHeader.
func (p *probe) GetRPCHeader() raft.RPCHeader { return p.RPCHeader }

// link is what the probes of this term have shown about a follower.
type link struct {
	sent     time.Time // when the newest probe began
	pending  bool      // that probe has not ended
	answered bool      // the last one that ended came back
	lost     int       // how many have timed out in a row while heartbeats were answered
}

// startProbe probes a follower in the background, once in each Timeout.
func (t *Transport) startProbe(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest) {
	t.mu.Lock()
	defer t.mu.Unlock()
	current := t.enterTerm(q.Term)
	l := t.links[id]
	if !current || l.pending || time.Since(l.sent) < t.Timeout || t.Version() < version.LinkProbes {
		return
	}
	p := &probe{q.RPCHeader, largeProbe}
	if l.answered && t.stalls[id].since.IsZero() {
		p.size = smallProbe
	}
	l.sent = time.Now()
	l.pending = true
	t.links[id] = l
	term := q.Term
	t.loops.Go(func() {
		err := t.call(to, noTerm, p, new(probe), t.Timeout)
		if t.endProbe(id, term, err) >= lostProbes {
			t.stepDownIfCutOff(p.RPCHeader, term)
		}
	})
}

// endProbe records the result of a probe, and returns how many are lost by now.
func (t *Transport) endProbe(id raft.ServerID, term uint64, err error) (lost int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.term != term {
		return 0
	}
	l := t.links[id]
	if err != nil && time.Since(l.sent) >= t.Timeout && t.stalls[id].failingSince.IsZero() {
		lost = l.lost + 1
	}
	t.links[id] = link{sent: l.sent, answered: err == nil, lost: lost}
	return lost
}

// stepDownIfCutOff gives up the lead if the voters that large packets do not reach can elect another.
// A transfer would fail, since no heir gets the rest of the log. If this server and a majority have
// given up lately, the fault is everywhere. It then stays, so that small requests work.
func (t *Transport) stepDownIfCutOff(self raft.RPCHeader, term uint64) {
	voters, faulty, tried := t.Voters(), 0, 0
	for _, id := range voters {
		if t.LosesPackets(id) {
			faulty++
		}
		if t.gaveUpWithin(id, stayCalls) {
			tried++
		}
	}
	futile := 2*tried > len(voters) && t.gaveUpWithin(raft.ServerID(t.ID), stayCalls)
	if 2*faulty > len(voters) && !futile && t.Leads(term) {
		t.Logger.Warn("large packets to or from a majority of the voters are lost, stepping down")
		t.gaveUp.Store(raft.ServerID(t.ID), time.Now())
		t.notify(&raft.AppendEntriesRequest{RPCHeader: localHeader, Term: term})
		for _, id := range voters {
			if id != raft.ServerID(t.ID) {
				t.loops.Go(func() { t.call(raft.ServerAddress(id), noTerm, &probe{RPCHeader: self}, new(probe), t.Timeout) })
			}
		}
	}
}

// gaveUpWithin says whether a server has given up the lead in the time of so many calls.
func (t *Transport) gaveUpWithin(id raft.ServerID, calls time.Duration) bool {
	at, ok := t.gaveUp.Load(id)
	return ok && time.Since(at.(time.Time)) < calls*t.Timeout
}

// LosesPackets says whether large packets to or from a follower are lost, while heartbeats pass.
func (t *Transport) LosesPackets(id raft.ServerID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.links[id].lost >= lostProbes
}

// MayLosePackets is LosesPackets without the wait for proof: one probe is lost or late.
func (t *Transport) MayLosePackets(id raft.ServerID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.links[id]
	return l.lost > 0 || l.pending && time.Since(l.sent) > t.Election
}
