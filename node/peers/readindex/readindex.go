// Package readindex lets a replica that does not lead answer reads, at a point of the log that
// its leader has given.
package readindex

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/host"
	"shardkv/node/peers/rpc"
)

const (
	pointTimeout = 500 * time.Millisecond // a leader's answer to how far the log is
	// CatchUp is how long a read waits for its replica, which rests for 4 ms while it is read.
	CatchUp      = 15 * time.Millisecond
	renewTimeout = 2 * time.Second // the same in the background
)

// Reader reads from this node's replicas, and gives points to those of other nodes.
type Reader struct {
	Calls *calls.Caller

	followers sync.Map // shard.GID -> *follower
}

// Serve answers the other nodes.
func (x *Reader) Serve() {
	x.Calls.Handle(transport.KindPointFor, rpc.Whole(x.pointForHere))
}

// follower reads from this node's replica of a group that another node leads.
// Only the leader can say how far the log is, so it is asked for a point of it:
// one question at a time, and all who came before it was put share its answer.
//
// What tells a replica's age is the time at which it asked, by its own clock.
// The heartbeats that it gets would not: one that waited in a socket while this
// process stood still looks new, and so does that of a leader that has lost its
// majority and does not know.
type follower struct {
	reader *Reader
	gid    shard.GID

	mu     sync.Mutex
	asking bool
	next   *question // not put yet

	reached  atomic.Pointer[group.Point] // the newest that the replica was seen to have reached
	renewing atomic.Bool
}

// question asks the leader for a point.
type question struct {
	done  chan struct{}
	point group.Point
	err   error
}

func (x *Reader) follower(gid shard.GID) *follower {
	if f, ok := x.followers.Load(gid); ok {
		return f.(*follower)
	}
	f, _ := x.followers.LoadOrStore(gid, &follower{reader: x, gid: gid})
	return f.(*follower)
}

// point returns a point that was asked for after the call.
func (f *follower) point(ctx context.Context) (group.Point, error) {
	f.mu.Lock()
	if f.next == nil {
		f.next = &question{done: make(chan struct{})}
	}
	mine := f.next
	if !f.asking {
		f.asking = f.reader.Calls.Tasks.Go(f.ask)
	}
	f.mu.Unlock()
	select {
	case <-mine.done:
		return mine.point, mine.err
	case <-ctx.Done():
		return group.Point{}, ctx.Err()
	case <-f.reader.Calls.Tasks.Ctx.Done():
		return group.Point{}, f.reader.Calls.Tasks.Ctx.Err()
	}
}

// ask puts questions until nobody waits.
func (f *follower) ask() {
	for {
		f.mu.Lock()
		now := f.next
		f.next = nil
		f.asking = now != nil
		f.mu.Unlock()
		if now == nil {
			return
		}
		now.point, now.err = f.reader.Point(f.gid)
		close(now.done)
	}
}

// Point asks a group's leader for a point, and once more the one that it names
// instead. Whoever waits goes elsewhere soon: it is not looked for any longer.
func (x *Reader) Point(gid shard.GID) (point group.Point, err error) {
	ctx, cancel := context.WithTimeout(x.Calls.Tasks.Ctx, pointTimeout)
	defer cancel()
	asked := time.Now() // before the witness speaks
	req := rpc.AppendWitness(rpc.GroupRequest(gid), x.Calls.Witness(gid))
	for range 2 {
		node := x.Calls.Table().Leaders[gid]
		if node == "" {
			return point, &rpc.NotLeaderError{}
		}
		var r *wire.Reader
		if r, err = x.Calls.Ask(ctx, node, transport.KindPointFor, req, x.pointForHere); err == nil {
			point = rpc.ReadPoint(r)
			point.Asked = asked
			return point, rpc.Finish(r)
		}
		var other *rpc.NotLeaderError
		if !errors.As(err, &other) {
			return point, err
		}
		x.Calls.Directory.NotLeader(gid, node, other.Leader)
	}
	return point, err
}

func (x *Reader) pointForHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	gid, w := shard.ReadGID(r), rpc.ReadWitness(r)
	g, err := x.Calls.Target(r, gid)
	if err != nil {
		return nil, err
	}
	point, err := g.PointFor(ctx, w)
	return rpc.AppendPoint(nil, point), calls.Hinted(g, err)
}

// reach waits, not for long, until the replica has applied a point. On an idle
// group it learns of the last commit up to 100 ms late
// (consensus.Timing.Commit); asking the leader takes less.
func (f *follower) reach(ctx context.Context, g host.Group, point group.Point) error {
	if !g.Reached(point) {
		ctx, cancel := context.WithTimeout(ctx, CatchUp)
		defer cancel()
		if err := g.Reach(ctx, point); err != nil {
			if ctx.Err() != nil {
				return rpc.ErrBehind
			}
			return err
		}
	}
	f.took(point)
	return nil
}

// took takes note of a point that the replica has reached.
func (f *follower) took(point group.Point) {
	for {
		old := f.reached.Load()
		if old != nil && !point.Asked.After(old.Asked) || f.reached.CompareAndSwap(old, &point) {
			return
		}
	}
}

// renew gets a newer point and waits for the replica, in the background.
func (f *follower) renew(g host.Group) {
	if !f.renewing.CompareAndSwap(false, true) {
		return
	}
	started := f.reader.Calls.Tasks.Go(func() {
		defer f.renewing.Store(false)
		ctx, cancel := context.WithTimeout(f.reader.Calls.Tasks.Ctx, renewTimeout)
		defer cancel()
		if point, err := f.point(ctx); err == nil && g.Reach(ctx, point) == nil {
			f.took(point)
		}
	})
	if !started {
		f.renewing.Store(false)
	}
}

// Read executes reads on this node's replica, whether it leads or not.
func (x *Reader) Read(ctx context.Context, g host.Group, reads []group.Read) ([]group.ReadReply, error) {
	if x.Calls.Table().Leaders[g.GID()] == x.Calls.Self {
		return g.Read(ctx, reads)
	}
	f := x.follower(g.GID())
	point, err := f.point(ctx)
	if err == nil {
		err = f.reach(ctx, g, point)
	}
	if err != nil {
		return nil, err
	}
	return g.ReadReached(point, reads)
}

// ReadStale executes reads on this node's replica as it stands; see router.Sender.
func (x *Reader) ReadStale(gid shard.GID, reads []group.Read, within time.Duration, since time.Time) (replies []group.ReadReply, age time.Duration, ok bool) {
	g, ok := x.Calls.Host.Group(gid)
	if !ok {
		return nil, 0, false
	}
	f := x.follower(gid)
	point := f.reached.Load()
	if point == nil || !point.Asked.After(since) || !g.Reached(*point) {
		f.renew(g)
		return nil, 0, false
	}
	if point.Age() > within/2 {
		f.renew(g) // before it is too old, so that nobody waits
	}
	replies, err := g.ReadReached(*point, reads)
	// Only now: this process may have stood still since.
	age = point.Age()
	return replies, age, err == nil && age <= within
}
