package group

import (
	"context"
	"errors"
	"time"

	"shardkv/internal/consensus"
	"shardkv/internal/consensus/history"
	"shardkv/internal/wave"
)

// ErrOtherEpoch: the point is of another epoch of the group than the replica.
var ErrOtherEpoch = errors.New("another epoch of the group")

// errOutOfTouch: the replica may have diverged, since no leader has compared their logs lately.
var errOutOfTouch = errors.New("the replica has not heard its leader")

// Point is a point of the group's log that its leader vouches for: a replica
// that has applied Index shows every write that was acknowledged before Asked.
type Point struct {
	Epoch uint64    // of the group: each begins its log anew
	Index uint64    // of the log
	Clock int64     // the leader's log time when it answered, ms; 0 while it stands
	Asked time.Time // before the leader was asked, by the monotonic clock of who asked
}

// Age is how old, at most, the state is that a replica shows which has applied
// the point and nothing since.
func (p Point) Age() time.Duration { return time.Since(p.Asked) }

// now is the leader's log time, 0 if it stood.
func (p Point) now() int64 {
	if p.Clock == 0 {
		return 0
	}
	return p.Clock + p.Age().Milliseconds()
}

// PointFor returns a point for replicas that read at it. Leader only, and with a witness as in
// ReadFor. The caller must set Asked to a time before the witness spoke.
func (g *Group) PointFor(ctx context.Context, w consensus.Witness) (Point, error) {
	p := Point{Epoch: g.cfg.Machine.Epoch, Asked: time.Now()}
	g.replica.NoteFollowerRead()
	var err error
	p.Index, err = g.replica.ReadIndexFor(ctx, w)
	p.Clock = g.clock.Stamp(g.replica.Term())
	return p, closed(err)
}

// Reached says whether this replica has applied the point.
func (g *Group) Reached(p Point) bool {
	return p.Epoch == g.cfg.Machine.Epoch && g.published.Load().Index >= p.Index && g.replica.InTouchAt(p.Asked)
}

// Reach returns nil once this replica has applied the point; ErrOtherEpoch if it
// never will.
func (g *Group) Reach(ctx context.Context, p Point) error {
	if p.Epoch != g.cfg.Machine.Epoch {
		return ErrOtherEpoch
	}
	if !g.replica.InTouchAt(p.Asked) {
		return errOutOfTouch
	}
	return closed(g.replica.WaitApplied(ctx, p.Index))
}

// History returns that of the replica's log.
func (g *Group) History() history.History { return g.replica.History() }

// ReadReached answers reads, in order and as many as Read does, from what this
// replica has applied, which must have reached the point: they are linearizable
// if they came before the point was asked for, and else at most as stale as the
// point is old. Whether a key exists is judged by the log clock, on every replica
// alike.
func (g *Group) ReadReached(p Point, reads []Read) ([]ReadReply, error) {
	if g.ctx.Err() != nil {
		return nil, ErrClosed
	}
	return g.read(reads, new(wave.Request), new(wave.Answer), p.now)
}
