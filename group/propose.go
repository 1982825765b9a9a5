package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/consensus"
)

const (
	// stampBound is how long batches may wait for a new leader's first exchange of
	// clocks, which takes a round trip.
	stampBound = time.Second
	// MaxReplyBytes is how large the replies to one call of Execute grow, and those
	// to one batch more: a few dozen GETDEL of large values would fit no message.
	MaxReplyBytes = 4 << 20
)

// Execute runs batches, in one entry, and returns their replies in order; those
// beyond MaxReplyBytes are left out, and had by asking again, in doubt.
// consensus.ErrNotLeader, consensus.ErrOverloaded and ErrClosed mean that none
// was or will be executed by this call; consensus.ErrInDoubt that any may be. A
// reply that begins with OOM is of a command that was refused for want of disk
// space and will not be executed by this call.
func (g *Group) Execute(ctx context.Context, batches []machine.Batch) ([]machine.BatchReply, error) {
	if err := g.answer(nil); err != nil {
		return nil, err
	}
	if why, all := g.lacks(); why != "" && g.replica.Status().Ready {
		replies, err := g.executeShort(ctx, batches, why, all)
		return fitting(replies), err
	}
	replies, err := g.execute(ctx, batches)
	return fitting(replies), err
}

// fitting returns the first replies, up to MaxReplyBytes.
func fitting(replies []machine.BatchReply) []machine.BatchReply {
	size := 0
	for i := range replies {
		if size >= MaxReplyBytes {
			return replies[:i]
		}
		for _, r := range replies[i].Replies {
			size += r.Size()
		}
	}
	return replies
}

// execute runs batches, except those for shards that are not served here: clients
// of a shard on the move try again and again, and an entry costs more than all that
// they ask for.
func (g *Group) execute(ctx context.Context, batches []machine.Batch) ([]machine.BatchReply, error) {
	view := g.published.Load().view
	away := func(b machine.Batch) bool { return view.Accepts(b.Shard) != machine.OK }
	if !slices.ContainsFunc(batches, away) || !g.replica.Status().Ready {
		return g.submit(ctx, batches)
	}
	here := slices.DeleteFunc(slices.Clone(batches), away)
	var got []machine.BatchReply
	if len(here) > 0 {
		var err error
		if got, err = g.submit(ctx, here); err != nil {
			return nil, err
		}
	}
	replies := make([]machine.BatchReply, len(batches))
	for i, b := range batches {
		if away(b) {
			replies[i] = view.Refusal(b.Shard)
		} else {
			replies[i], got = got[0], got[1:]
		}
	}
	return replies, nil
}

// submit runs batches in one entry.
func (g *Group) submit(ctx context.Context, batches []machine.Batch) ([]machine.BatchReply, error) {
	s, start := newSubmission(batches), time.Now()
	if err := g.queue.put(s); err != nil {
		return nil, err
	}
	select {
	case <-s.done:
		g.latencies.since(start, s.commands)
		return s.replies, s.err
	case <-ctx.Done():
		if g.queue.remove(s) {
			return nil, consensus.ErrOverloaded
		}
		return nil, consensus.ErrInDoubt
	}
}

// propose is one of the loops that turn submissions into entries.
func (g *Group) propose() {
	for {
		taken := g.queue.take()
		if len(taken) == 0 {
			return
		}
		raw := taken[0].raw
		if len(taken) > 1 {
			raw = make([][]byte, 0, len(taken))
			for _, s := range taken {
				raw = append(raw, s.raw...)
			}
		}
		var res machine.Result
		start, commands, bytes := time.Now(), 0, 0
		for _, s := range taken {
			commands, bytes = commands+s.commands, bytes+s.bytes
		}
		g.pace(g.ctx, bytes)
		err := g.awaitClock()
		if err == nil {
			res, err = g.entry(g.ctx, func(stamp int64) []byte { return machine.EncodeBatches(stamp, raw) })
		}
		if err == nil && g.fault.Load() != nil {
			err = errors.Join(consensus.ErrInDoubt, errNotApplied) // what it applied here is not to be believed
		}
		if err == nil && res.Retried > 0 {
			g.cfg.Retried(res.Retried, res.Moved)
		}
		replies := res.Replies
		for _, s := range taken {
			g.counts.mark(s.shards) // whether or not anybody still waits
			if err != nil {
				s.finish(nil, err)
				continue
			}
			s.finish(replies[:len(s.raw)], nil)
			replies = replies[len(s.raw):]
		}
		g.queue.landed(commands, time.Since(start), err == nil && bytes < fillBytes)
	}
}

// pace slows down who writes so many bytes when the store cannot keep up, before it has
// to stop everybody.
func (g *Group) pace(ctx context.Context, bytes int) {
	if d := g.store.Pace(int64(bytes)); d > 0 {
		sleep(ctx, d)
	}
}

// awaitClock waits for the first good exchange of clocks of this term. A replica
// that does not lead is refused here: it may lead a moment later, with a clock
// that stands.
func (g *Group) awaitClock() error {
	var timer *time.Timer
	for {
		good := g.clock.good.Next()
		term := g.replica.Term()
		if g.clock.Compared(term) {
			return nil
		}
		if !g.leads(term) {
			return consensus.ErrNotLeader
		}
		if timer == nil {
			timer = time.NewTimer(stampBound)
			defer timer.Stop()
		}
		select {
		case <-good:
		case <-g.ctx.Done():
			return ErrClosed
		case <-timer.C:
			return fmt.Errorf("%w: its clock is not compared with a majority's", consensus.ErrNotLeader)
		}
	}
}

// leads says whether this replica leads the term and serves.
func (g *Group) leads(term uint64) bool {
	st := g.replica.Status()
	return st.Ready && st.Term == term
}

// entry proposes what encode makes of the leader's stamp.
func (g *Group) entry(ctx context.Context, encode func(stamp int64) []byte) (machine.Result, error) {
	answer, err := g.replica.Propose(ctx, encode(g.clock.Stamp(g.replica.Term())))
	switch a := answer.(type) {
	case machine.Result:
		return a, nil
	case error: // errNotApplied
		return machine.Result{}, errors.Join(consensus.ErrInDoubt, a)
	}
	if err == nil {
		err = consensus.ErrInDoubt
	}
	if errors.Is(err, consensus.ErrClosed) {
		err = ErrClosed
	}
	return machine.Result{}, err
}
