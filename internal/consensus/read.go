package consensus

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/wake"
)

// reads gathers callers of ReadIndex: one probe runs at a time, and all who
// came before it started share its answer.
type reads struct {
	wanted chan struct{} // woken when there is a next round
	mu     sync.Mutex
	next   *round // not started

	others atomic.Bool // the last probe needed another voter

	// The rest belongs to the goroutine of the probes.
	took     time.Duration // the last one that was confirmed
	answered []string      // who did so
	timeouts wake.Timeouts // timers of its own were a tenth of what a probe cost
}

type round struct {
	done  chan struct{}
	count int
	index uint64
	err   error
}

// ReadIndex returns an index such that a state that has applied it contains
// every write acknowledged before the call. Leader only: ErrNotLeader
// otherwise, also when a majority does not confirm the term in time. Callers on
// followers ask the leader for an index and then wait here.
func (r *Replica) ReadIndex(ctx context.Context) (uint64, error) {
	if r.life.isDown() {
		return 0, ErrClosed
	}
	if _, ready := r.lead(); !ready {
		return 0, ErrNotLeader
	}
	g := &r.reads
	g.mu.Lock()
	if g.next == nil {
		g.next = &round{done: make(chan struct{})}
		wake.Poke(g.wanted)
	}
	mine := g.next
	mine.count++
	g.mu.Unlock()
	select {
	case <-mine.done:
		return mine.index, mine.err
	case <-ctx.Done():
		return 0, ctx.Err()
	case <-r.life.down:
		return 0, ErrClosed
	}
}

// Witness is what another server said of its term, after the read that it is for
// had begun.
type Witness struct {
	Server string
	Term   uint64
}

// IndexFor returns an index as ReadIndex does, and asks nobody; false if those who
// say this server's term, itself and perhaps the witness, are no majority of the
// voters. That it looks at its own term last is no harm: terms only grow. Without a witness
// it does not look at all while probes need others.
func (r *Replica) IndexFor(w Witness) (index uint64, ok bool) {
	if w.Server == "" && r.reads.others.Load() {
		return 0, false
	}
	term, ready := r.lead()
	if !ready {
		return 0, false
	}
	index = r.raft.CommitIndex()
	voters, agree := 0, 0
	for _, s := range r.raft.GetConfiguration().Configuration().Servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if id := string(s.ID); id == r.c.ID || id == w.Server && w.Term == term {
			agree++
		}
	}
	return index, 2*agree > voters
}

// probes runs rounds until the replica is down. A goroutine for each would have to grow its stack.
func (r *Replica) probes() {
	g := &r.reads
	for {
		select {
		case <-g.wanted:
		case <-r.life.down:
			return
		}
		runtime.Gosched() // who is about to read shares this round
		g.mu.Lock()
		now := g.next
		g.next = nil
		g.mu.Unlock()
		start := time.Now()
		now.index, now.err = r.probe()
		if r.c.Metrics.Probed != nil {
			r.c.Metrics.Probed(time.Since(start), now.count, now.err)
		}
		close(now.done)
	}
}

// probe takes the commit index and has a majority of the voters confirm that
// no later term had begun by then. A server persists and publishes a term
// before it votes in it, so a leader of a later term, elected by a majority
// before this probe, would show in at least one of the answers counted.
func (r *Replica) probe() (uint64, error) {
	term, ready := r.lead()
	if !ready {
		return 0, ErrNotLeader
	}
	index := r.raft.CommitIndex()
	if err := r.confirm(term, r.raft.GetConfiguration().Configuration().Servers); err != nil {
		return 0, err
	}
	if now, ready := r.lead(); !ready || now != term {
		return 0, ErrNotLeader
	}
	return index, nil
}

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
// Where that takes one other, who was quick the last time, it is tried without a poll: with
// three voters that is nearly every probe.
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
	if need == 1 && hedgeTimes*r.reads.took <= hedgeLeast {
		start := time.Now()
		ctx := r.reads.timeouts.Context(context.Background(), hedgeLeast, hedgeMost)
		if said, err := r.c.Terms(ctx, peers[0]); err == nil && said == term {
			r.reads.took, r.reads.answered = time.Since(start), peers[:1]
			return nil
		}
		peers = append(peers[1:], peers[0])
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

// WaitApplied returns once the machine has applied index.
func (r *Replica) WaitApplied(ctx context.Context, index uint64) error {
	for r.fsm.meta().Index < index {
		moved := r.fsm.wait()
		if r.fsm.meta().Index >= index {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		case <-r.life.down:
			return ErrClosed
		}
	}
	return nil
}
