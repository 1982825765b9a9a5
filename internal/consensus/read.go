package consensus

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/wake"
	"shardkv/internal/wave"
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
}

// round is one probe and those who wait for it.
type round struct {
	begun chan struct{} // closed once index is set
	done  chan struct{} // closed once err is, too
	count int
	index uint64
	err   error
}

// ReadIndex returns an index such that a state that has applied it contains
// every write acknowledged before the call. Leader only: ErrNotLeader
// otherwise, also when a majority does not confirm the term in time. Callers on
// followers ask the leader for an index and then wait here.
func (r *Replica) ReadIndex(ctx context.Context) (uint64, error) {
	mine, _, err := r.join()
	if err == nil {
		err = r.confirmed(ctx, mine)
	}
	if err != nil {
		return 0, err
	}
	return mine.index, nil
}

// ReadIndexFor is ReadIndex for the writes acknowledged before the witness spoke.
// It may need to ask nobody.
func (r *Replica) ReadIndexFor(ctx context.Context, w Witness) (uint64, error) {
	if w.Server != "" {
		if index, ok := r.indexFor(w); ok {
			return index, nil
		}
	}
	return r.ReadIndex(ctx)
}

// Read calls read once the machine has applied an index as that of ReadIndex, whose errors it
// has. With a witness it may need to ask nobody. After an error read may have been called all
// the same, and what it saw may be stale.
//
// The first caller of a round reads while the voters are being asked, unless the machine is
// behind. That is as good as after: they are asked later than the call began, and the state is
// no older than the index. The others wait, so that little is held while no answer comes.
func (r *Replica) Read(ctx context.Context, w Witness, read func()) error {
	if index, ok := r.indexFor(w); ok {
		return r.readAt(ctx, index, read)
	}
	mine, first, err := r.join()
	if err != nil {
		return err
	}
	if first && r.await(ctx, mine.begun) == nil && r.fsm.meta().Index >= mine.index {
		runtime.Gosched() // the question leaves first
		read()
		return r.confirmed(ctx, mine)
	}
	if err := r.confirmed(ctx, mine); err != nil {
		return err
	}
	return r.readAt(ctx, mine.index, read)
}

func (r *Replica) readAt(ctx context.Context, index uint64, read func()) error {
	err := r.WaitApplied(ctx, index)
	if err == nil {
		read()
	}
	return err
}

// join returns the round that begins next, and whether the caller is its first.
func (r *Replica) join() (_ *round, first bool, _ error) {
	if r.life.isDown() {
		return nil, false, ErrClosed
	}
	if _, ready := r.lead(); !ready {
		return nil, false, ErrNotLeader
	}
	g := &r.reads
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.next == nil {
		g.next = &round{begun: make(chan struct{}), done: make(chan struct{})}
		wake.Poke(g.wanted)
	}
	g.next.count++
	return g.next, g.next.count == 1, nil
}

// confirmed waits for the outcome of a round.
func (r *Replica) confirmed(ctx context.Context, of *round) error {
	if err := r.await(ctx, of.done); err != nil {
		return err
	}
	return of.err
}

func (r *Replica) await(ctx context.Context, closed <-chan struct{}) error {
	select {
	case <-closed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-r.life.down:
		return ErrClosed
	}
}

// Witness is what another server said of its term, after the read that it is for
// had begun.
type Witness struct {
	Server string
	Term   uint64
}

// indexFor returns an index as ReadIndex does, and asks nobody; false if those who
// say this server's term, itself and perhaps the witness, are no majority of the
// voters. That it looks at its own term last is no harm: terms only grow. Without a witness
// it does not look at all while probes need others.
func (r *Replica) indexFor(w Witness) (index uint64, ok bool) {
	if w.Server == "" && r.reads.others.Load() {
		return 0, false
	}
	index, quorum, err := r.unconfirmedIndex(w)
	return index, err == nil && quorum.Reached()
}

// unconfirmedIndex returns the commit index, and who else must confirm the term for it to be a read index.
func (r *Replica) unconfirmedIndex(w Witness) (uint64, wave.Quorum, error) {
	term, ready := r.lead()
	if !ready {
		return 0, wave.Quorum{}, ErrNotLeader
	}
	index := r.raft.CommitIndex()
	servers := r.raft.GetConfiguration().Configuration().Servers
	if !r.leads(term) { // The servers may be those of a later term.
		return 0, wave.Quorum{}, ErrNotLeader
	}
	voters := make([]string, 0, len(servers))
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters = append(voters, string(s.ID))
		}
	}
	quorum := wave.NewQuorum(term, voters)
	quorum.Count(wave.Witness{Server: r.c.ID, Term: term})
	quorum.Count(wave.Witness(w))
	return index, quorum, nil
}

// ReadUnconfirmed is Read, but asks nobody. What read saw counts only once the Quorum is reached.
func (r *Replica) ReadUnconfirmed(ctx context.Context, w Witness, read func()) (wave.Quorum, error) {
	index, quorum, err := r.unconfirmedIndex(w)
	if err != nil {
		return quorum, err
	}
	return quorum, r.readAt(ctx, index, read)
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
		now.err = r.probe(now)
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
func (r *Replica) probe(of *round) error {
	term, ready := r.lead()
	of.index = r.raft.CommitIndex()
	close(of.begun)
	if !ready {
		return ErrNotLeader
	}
	if err := r.confirm(term, r.raft.GetConfiguration().Configuration().Servers); err != nil {
		return err
	}
	if now, ready := r.lead(); !ready || now != term {
		return ErrNotLeader
	}
	return nil
}

// WaitApplied returns once the machine has applied index.
func (r *Replica) WaitApplied(ctx context.Context, index uint64) error {
	for r.fsm.meta().Index < index {
		moved := r.fsm.moved.Next()
		if r.fsm.meta().Index >= index {
			return nil
		}
		if err := r.await(ctx, moved); err != nil {
			return err
		}
	}
	return nil
}

// NoteFollowerRead tells a leader that a follower serves reads, so that for a while none is
// left far behind.
func (r *Replica) NoteFollowerRead() { r.trans.NoteFollowerRead() }
