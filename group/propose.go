package group

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shardkv/group/machine"
	"shardkv/group/precheck"
	"shardkv/group/proposal"
	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

const (
	// stampTimeout is how long batches may wait for a new leader's first exchange of
	// clocks, which takes a round trip.
	stampTimeout = time.Second
	// MaxReplyBytes is how large the replies to one call of Execute grow, and those
	// to one batch more: a few dozen GETDEL of large values would fit no message.
	MaxReplyBytes = 4 << 20
	// DefaultQueueBytes bounds the batches that wait for an entry.
	DefaultQueueBytes = 32 << 20
)

// Execute runs batches, as a rule in one entry, and returns their replies in order; those
// beyond MaxReplyBytes are left out, and had by asking again, in doubt.
// consensus.ErrNotLeader, consensus.ErrOverloaded and ErrClosed mean that none
// was or will be executed by this call; consensus.ErrInDoubt that any may be. A
// reply that begins with OOM is of a command that was refused for want of disk
// space and will not be executed by this call.
func (g *Group) Execute(ctx context.Context, batches []machine.Batch) ([]machine.BatchReply, error) {
	return g.ExecuteEncoded(ctx, machine.AppendBatches(nil, batches))
}

// ExecuteEncoded is Execute for what machine.AppendBatches wrote. The batches are
// checked and go into the log as they are, so data must never change afterwards.
// If they do not decode, none is executed and the error wraps wire.ErrMalformed.
func (g *Group) ExecuteEncoded(ctx context.Context, data []byte) ([]machine.BatchReply, error) {
	if err := g.answer(nil); err != nil {
		return nil, err
	}
	if why, all := g.disks.Shortage(); why != "" && g.replica.Status().Ready {
		batches, err := machine.DecodeBatches(data)
		if err != nil {
			return nil, err
		}
		replies, err := g.executeShort(ctx, batches, why, all)
		return fitting(replies), err
	}
	replies, err := g.admit(ctx, data)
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

// execute runs what executeShort has left of some batches.
func (g *Group) execute(ctx context.Context, batches []machine.Batch) ([]machine.BatchReply, error) {
	return g.admit(ctx, machine.AppendBatches(nil, batches))
}

// admit is the only way of batches into the log.
func (g *Group) admit(ctx context.Context, data []byte) ([]machine.BatchReply, error) {
	batches, err := machine.SplitBatches(data)
	if err != nil {
		return nil, err
	}
	return g.evictor.Admit(ctx, batches, g.checkAndSubmit)
}

// checkAndSubmit refuses the batches that an older
// replica might not understand. It also refuses those for shards that are not served
// here, since clients retry often during a move and each try would cost an entry.
func (g *Group) checkAndSubmit(ctx context.Context, batches []machine.EncodedBatch) (_ []machine.BatchReply, err error) {
	view := g.published.Load().View
	var replies []machine.BatchReply // nil unless one is refused
	for i, b := range batches {
		code := g.precheck(view, b)
		tooLarge := code == machine.OK && (g.readsTooMuch(b) || g.getsSeparate(b))
		if tooLarge {
			code = machine.Locked
		}
		if code == machine.OK && precheck.IsLarge(b) {
			if code = g.large.Enter(b); code == machine.OK {
				defer g.large.Leave(time.Now())
			}
		}
		if code != machine.OK {
			if replies == nil {
				replies = make([]machine.BatchReply, len(batches))
			}
			replies[i] = view.Refusal(b.Shard)
			replies[i].Code = code
			if tooLarge && b.Step != nil { // unlike a lock, this is not worth a retry
				replies[i].Replies = []kv.Reply{kv.IntReply(int64(txn.Conflict))}
			}
		}
	}
	if replies == nil {
		return g.submit(ctx, batches)
	}
	if !g.replica.Status().Ready { // the leader may know better
		return nil, consensus.ErrNotLeader
	}
	var here []machine.EncodedBatch
	for i, b := range batches {
		if replies[i].Code == machine.OK {
			here = append(here, b)
		}
	}
	var got []machine.BatchReply
	if len(here) > 0 {
		if got, err = g.submit(ctx, here); err != nil {
			return nil, err
		}
	}
	for i := range replies {
		if replies[i].Code == machine.OK {
			replies[i], got = got[0], got[1:]
		}
	}
	return replies, nil
}

// precheck says why a batch must not be proposed now, or OK. A throttled batch is
// refused rather than delayed, since it shares its message with other shards.
func (g *Group) precheck(view *machine.View, b machine.EncodedBatch) machine.Code {
	switch code := view.Accepts(b.Shard); {
	case code != machine.OK:
		return code
	case b.Version > view.Version():
		return machine.Unsupported
	case view.Barrier() != 0, g.throttled(view, b):
		return machine.Throttled
	}
	return g.checkReservations(b)
}

// submit runs batches in one entry.
func (g *Group) submit(ctx context.Context, batches []machine.EncodedBatch) ([]machine.BatchReply, error) {
	start, commands := time.Now(), 0
	replies, err := g.propose(ctx, batches)
	if errors.Is(err, proposal.ErrClosed) {
		return nil, ErrClosed
	} else if err != nil {
		return nil, err
	}
	for _, b := range batches {
		commands += b.Commands
	}
	g.latencies.Since(start, commands)
	return replies, nil
}

// logBatches is the proposal.LogFunc of the group.
func (g *Group) logBatches(batches []machine.EncodedBatch) ([]machine.BatchReply, error) {
	raw, shards, bytes := make([][]byte, len(batches)), make([]shard.ID, 0, len(batches)), 0
	view := g.published.Load().View
	intents, keys := view.Transactions(), view.Config().Map()
	for i, b := range batches {
		raw[i], shards, bytes = b.Data, appendShards(shards, keys, b), bytes+storedBytes(intents, b)
	}
	defer g.counts.Mark(shards) // whether or not anybody still waits
	g.pace(g.ctx, bytes)
	if err := g.awaitClock(context.Background()); err != nil {
		return nil, err
	}
	refused := precheck.RefuseExpiries(g.clocks(), raw)
	res, err := g.entry(g.ctx, func(stamp int64) []byte { return machine.EncodeBatches(stamp, raw) })
	switch {
	case err != nil:
		return nil, err
	case g.fault.Load() != nil:
		return nil, errors.Join(consensus.ErrInDoubt, errNotApplied) // what it applied here is not to be believed
	case res.Retried > 0:
		g.cfg.Retried(res.Retried, res.Moved)
	}
	if g.cfg.LookedUp != nil {
		g.cfg.LookedUp(res.Lookups)
	}
	g.noteWideReplies(batches, res.Replies)
	refused.Explain(res.Replies)
	return res.Replies, nil
}

// storedBytes estimates what a batch adds to the store. An Apply is tiny, but writes a whole part.
func storedBytes(intents *txn.Table, b machine.EncodedBatch) int {
	if b.Step != nil && b.Step.Kind == txn.Apply {
		if part := intents.FirstPart(b.Shard, b.Step.ID); part != nil {
			return len(b.Data) + part.Bytes
		}
	}
	return len(b.Data)
}

// pace slows down who writes so many bytes when the store cannot keep up, before it has
// to stop everybody.
func (g *Group) pace(ctx context.Context, bytes int) {
	if d := g.store.Pace(int64(bytes)); d > 0 {
		wake.Sleep(ctx, d)
	}
}

// awaitClock waits for the first good exchange of clocks of this term. A replica
// that does not lead is refused here: it may lead a moment later, with a clock
// that stands.
func (g *Group) awaitClock(ctx context.Context) error {
	var timer *time.Timer
	for {
		good := g.clock.Good()
		term := g.replica.Term()
		if g.clock.Compared(term) {
			return nil
		}
		if !g.leads(term) {
			return consensus.ErrNotLeader
		}
		if timer == nil {
			timer = time.NewTimer(stampTimeout)
			defer timer.Stop()
		}
		select {
		case <-good:
		case <-ctx.Done():
			return consensus.ErrOverloaded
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
	if err := g.logPremises(ctx); err != nil {
		return machine.Result{}, err
	}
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
