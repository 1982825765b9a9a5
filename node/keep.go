package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shardkv/group"
	"shardkv/internal/consensus"
	"shardkv/internal/durable"
	"shardkv/internal/shard"
	"shardkv/internal/wake"
	"shardkv/node/api"
	"shardkv/store"
)

// keep opens the replica once its group exists, opens it again after a fault
// and makes a new one in the place of one that is damaged, until ctx ends.
func (n *Node) keep(ctx context.Context, r *replica) {
	for ctx.Err() == nil {
		if why := r.condemned(); why != "" {
			n.mark(r)
			if !n.remake(r, why) {
				sleep(ctx, replicaEvery)
			}
			continue
		}
		if !n.prepare(ctx, r) {
			continue
		}
		n.disk.room(ctx, storeRoom)
		g, err := n.openGroup(ctx, r)
		again := err != nil && told(r.why(), err)
		if err == nil {
			r.set(g, nil)
			n.peers.Wake()
			err = n.tend(ctx, r, g)
		}
		if ctx.Err() != nil {
			return
		}
		r.set(nil, err)
		if !again {
			n.log.Error("replica is down", "group", r.gid, "reason", err)
		}
		if r.condemned() == "" && beyondRepair(err) {
			n.remake(r, damaged(err))
		}
		sleep(ctx, replicaEvery)
	}
}

// prepare waits until the replica knows which epoch of its group it belongs to;
// it makes it anew if the group has begun another one.
func (n *Node) prepare(ctx context.Context, r *replica) (ready bool) {
	_, epoch := r.offer()
	rec, known := n.record(ctx, r.gid)
	switch {
	case !known:
		if epoch > 0 {
			return true // the ctrler may be away: what is here stands
		}
	case epoch == 0:
		if err := r.settle(rec); err == nil {
			return true
		} else {
			n.log.Error("replica cannot be prepared", "group", r.gid, "reason", err)
		}
	case rec.Epoch > epoch:
		n.log.Warn("the group was created anew, the old replica goes", "group", r.gid, "epoch", rec.Epoch)
		if err := r.restart(rec, n.id.self.ID); err != nil {
			n.log.Error("replica cannot be made anew", "group", r.gid, "reason", err)
		}
	default:
		return true
	}
	n.registered.Wait(ctx, replicaEvery)
	return false
}

// remake makes a replica anew if its peers have what it held.
func (n *Node) remake(r *replica, why string) bool {
	if !n.othersHave(r.gid) {
		return false
	}
	n.log.Warn("replica is made anew from its peers", "group", r.gid, "reason", why)
	err := r.renew(n.id.self.ID, why)
	if err != nil {
		n.log.Error("replica cannot be made anew", "group", r.gid, "reason", err)
	}
	return err == nil
}

// told says whether a fault is that of the try before, which has been logged.
func told(before, err error) bool { return before != nil && before.Error() == err.Error() }

// beyondRepair says whether a replica must be rebuilt under a new id.
func beyondRepair(err error) bool {
	return errors.Is(err, durable.ErrDamaged) || errors.Is(err, store.ErrDamaged) || errors.Is(err, consensus.ErrDamaged) || errors.Is(err, consensus.ErrDataLoss)
}

// tended is what tend needs of an open replica. Tests have one of their own.
type tended interface {
	GID() shard.GID
	Epoch() uint64
	Failed() <-chan error
	Close() error
}

var _ tended = (*group.Group)(nil)

// errOldEpoch ends a replica whose group was created anew.
var errOldEpoch = errors.New("the group was created anew")

// tend waits until an open replica has to end, and closes it.
//
// If the replica differs from its peers, that is written down first. Before it can be
// closed the disk must have room, which may take long, and to close it takes a checkpoint.
// If the process ended meanwhile, nothing else would tell the next one what is wrong.
func (n *Node) tend(ctx context.Context, r *replica, g tended) error {
	err := n.guard(ctx, g)
	n.convict(r, err)
	n.doubt(err)
	r.set(nil, err)
	for !n.disk.has(storeRoom) && ctx.Err() == nil {
		n.mark(r)
		sleep(ctx, replicaEvery)
	}
	err = errors.Join(err, g.Close())
	if late := failure(g); late != nil { // it was condemned while it closed
		n.convict(r, late)
		err = errors.Join(err, late)
	}
	n.mark(r)
	return err
}

// guard waits until the replica has to end, and returns why: it failed, its group has begun
// another epoch, or ctx ended. If it has failed by then as well, the error says so too.
func (n *Node) guard(ctx context.Context, g tended) error {
	for {
		select {
		case <-ctx.Done():
			return errors.Join(failure(g), ctx.Err())
		case err := <-g.Failed():
			return failed(g, err)
		case <-time.After(wake.Together(replicaEvery)):
			if n.peers.Registry().Groups[g.GID()].Epoch > g.Epoch() {
				return errors.Join(failure(g), errOldEpoch)
			}
		}
	}
}

// failure returns why the replica has failed, if that was not read yet.
func failure(g tended) error {
	select {
	case err := <-g.Failed():
		return failed(g, err)
	default:
		return nil
	}
}

func failed(g tended, err error) error { return fmt.Errorf("%s: %w", api.GroupName(g.GID()), err) }

// doubt has the disk tested if a replica failed because a write took too long: then the
// other replicas of this node may hang as well.
func (n *Node) doubt(err error) {
	if errors.Is(err, consensus.ErrHangs) {
		n.disk.suspect(n.diskHangs)
	}
}

// diskHangs tells the open replicas that the disk hangs, so that others lead.
func (n *Node) diskHangs() {
	for _, r := range n.replicas {
		if g := r.running(); g != nil {
			g.DiskHangs()
		}
	}
	if c := n.ctrl.Load(); c != nil {
		c.DiskHangs()
	}
}
