package consensus

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A poll asks no more voters than a majority takes, those first that answered
// the last time. Who is silent for hedgeTimes as long as the last probe took, in
// these bounds, no longer is waited for: all others are asked.
const (
	hedgeTimes = 2
	hedgeLeast = 10 * time.Millisecond // a busy process answers some milliseconds late, now and then
	hedgeMost  = 20 * time.Millisecond
)

// poll is one probe on its way to the voters.
type poll struct {
	r     *Replica
	term  uint64
	peers []string // the other voters, in the order in which they are asked
	need  int      // of them must say term

	ctx context.Context // ends once the outcome is known, or the time is up
	end context.CancelFunc

	mu      sync.Mutex
	asked   int
	refused int
	yes     []string
}

// confirm returns nil once a majority of the voters, this one counted, says term.
func (r *Replica) confirm(term uint64, servers []raft.Server) error {
	peers, voting := r.voters(servers)
	need := (len(peers) + 1) / 2 // beside this server
	if !voting {
		need = len(peers)/2 + 1
	}
	if need > len(peers) {
		return fmt.Errorf("%w: no voter can confirm term %d", ErrNotLeader, term)
	}
	if r.reads.others.Store(need > 0); need == 0 {
		return nil
	}
	return r.askAround(term, peers, need)
}

// askAround returns nil once so many of the peers say term.
func (r *Replica) askAround(term uint64, peers []string, need int) error {
	p := &poll{r: r, term: term, peers: peers, need: need}
	p.ctx, p.end = context.WithTimeout(context.Background(), r.c.Timing.Probe)
	defer p.end()
	start := time.Now()
	hedge := time.AfterFunc(min(max(hedgeTimes*r.reads.took, hedgeLeast), hedgeMost), func() { p.fork(len(peers)) })
	defer hedge.Stop()
	p.fork(need - 1)
	p.ask()
	<-p.ctx.Done()
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.yes) < need {
		return fmt.Errorf("%w: no majority confirms term %d within %v", ErrNotLeader, term, r.c.Timing.Probe)
	}
	r.reads.took, r.reads.answered = time.Since(start), p.yes[:need]
	return nil
}

// fork asks up to n more voters, side by side.
func (p *poll) fork(n int) {
	p.mu.Lock()
	n = min(n, len(p.peers)-p.asked)
	p.mu.Unlock()
	for range n {
		go p.ask()
	}
}

// ask asks the next voter, and for one that does not confirm the one after it.
func (p *poll) ask() {
	for yes := false; !yes && p.ctx.Err() == nil; {
		p.mu.Lock()
		if p.asked == len(p.peers) {
			p.mu.Unlock()
			return
		}
		id := p.peers[p.asked]
		p.asked++
		p.mu.Unlock()
		term, err := p.r.c.Terms(p.ctx, id)
		yes = err == nil && term == p.term
		p.count(id, yes)
	}
}

// count takes an answer, and ends the poll with the one that decides it.
func (p *poll) count(id string, yes bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if yes {
		p.yes = append(p.yes, id)
	} else {
		p.refused++
	}
	if len(p.yes) >= p.need || len(p.peers)-p.refused < p.need {
		p.end()
	}
}

// voters returns the other voters, those first that answered the last probe,
// and whether this server is one.
func (r *Replica) voters(servers []raft.Server) (peers []string, voting bool) {
	var others []string
	for _, s := range servers {
		switch id := string(s.ID); {
		case s.Suffrage != raft.Voter:
		case id == r.c.ID:
			voting = true
		case slices.Contains(r.reads.answered, id):
			peers = append(peers, id)
		default:
			others = append(others, id)
		}
	}
	return append(peers, others...), voting
}
