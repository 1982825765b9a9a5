package reads

import (
	"slices"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/node/router/delivery"
	"shardkv/node/router/overload"
	"shardkv/node/router/segment"
)

// Balance says where reads go that are forwarded to another node.
type Balance uint8

const (
	ToLeader         Balance = iota // to the group's leader
	RoundRobin                      // to its replicas in turn
	LeastOutstanding                // to the replica with the fewest reads from here on their way; ties in turn
)

// WayLabel tells the metrics how reads were executed.
type WayLabel uint8

const (
	AtLeader   WayLabel = iota // by the leader, on this node
	Forwarded                  // by another node
	AtFollower                 // on this node's replica, at a point that the leader gave
	Stale                      // on this node's replica, within the bound of READONLY
	WayLabels                  // their number
)

func (w WayLabel) String() string {
	return [WayLabels]string{"leader", "forwarded", "follower", "stale"}[w]
}

// A follower can execute a read in two ways. Usually it asks the leader how far the log is, and waits
// until it has applied that much, so the read is linearizable. On the route Unconfirmed it asks nobody,
// and answers only if it knows that it is recent enough. If a follower fails in the first way, its reads
// are sent again in a wave or to the leader, and it is passed over for a while.

// readOwn has this node's replica execute a message.
func (o *outbox) readOwn(m *message) {
	replies, err := o.askReplica(o.set.cfg.Self, m)
	if err == nil {
		o.taken(m, replies, AtFollower)
		return
	}
	for _, s := range m.segs {
		o.wave.waiting.Put(s)
	}
	o.wave.Kick()
}

// readBalanced has a replica on another node execute a message. The leader does it instead
// if it is on this node, or if no replica can.
func (o *outbox) readBalanced(m *message, how Balance) {
	if !o.tryReplica(m, how) {
		o.readLeader(m)
	}
}

// tryReplica returns false if the message is still to be sent.
func (o *outbox) tryReplica(m *message, how Balance) bool {
	cfg := &o.set.cfg
	leader, _ := cfg.Table.Leader(o.gid)
	if leader == "" || leader == cfg.Self {
		return false
	}
	n := len(m.reads)
	node := o.others.Choose(how == LeastOutstanding, cfg.Table.Replicas(o.gid), cfg.Self, n)
	if node == "" {
		return false
	}
	defer o.others.Returned(node, n)
	if node == leader {
		o.readLeader(m)
		return true
	}
	replies, err := o.askReplica(node, m)
	if err != nil {
		return false
	}
	o.taken(m, replies, Forwarded)
	return true
}

func (o *outbox) askReplica(node string, m *message) ([]group.ReadReply, error) {
	ctx := o.set.replicaTimers.Next()
	timing := o.set.dispatcher.Gates().Time(o.gid, overload.Reads, m.queuedAt)
	replies, err := o.set.cfg.Sender.ReadReplica(ctx, node, o.gid, m.reads)
	timing.End(err == nil)
	if err == nil {
		err = delivery.CheckCount(len(replies), len(m.reads))
	}
	if err != nil && o.set.dispatcher.Context().Err() == nil {
		o.others.PassOver(node, err)
	}
	return replies, err
}

// ReadStale answers reads from this node's replicas as they stand, if those are
// fresh enough and show what was acknowledged before floor. It returns the
// segments that it has not answered whole, and puts segs in another order.
func (set *Set) ReadStale(segs []*segment.Segment, floor time.Time) (left []*segment.Segment) {
	for rest := segs; len(rest) > 0; {
		gid, n := set.dispatcher.Serving(rest[0].Shard), 1
		for i, s := range rest[1:] {
			if set.dispatcher.Serving(s.Shard) == gid {
				rest[n], rest[i+1] = s, rest[n]
				n++
			}
		}
		if gid != 0 {
			set.readStaleOf(gid, rest[:n], floor)
		}
		rest = rest[n:]
	}
	return slices.DeleteFunc(segs, func(s *segment.Segment) bool { return len(s.Unanswered()) == 0 })
}

func (set *Set) readStaleOf(gid shard.GID, segs []*segment.Segment, floor time.Time) {
	m := messagePool.Get().(*message)
	kept := m.segs
	defer func() { m.segs = kept; m.recycle() }()
	for len(segs) > 0 {
		m.segs = segs
		m.fill()
		replies, ok := set.askStale(gid, m, floor)
		if !ok {
			return
		}
		set.cfg.Metrics.Read(Stale, executed(replies))
		done := 0
		for i, s := range m.segs {
			refusal, over := set.answer(m, i, replies)
			done = i + 1
			if !over && refusal.Code == machine.OK && s.Read.Room == 0 && done == len(m.segs) {
				done-- // there was no room for all of it
			}
		}
		segs = segs[done:]
		clear(m.reads)
		m.reads, m.bytes = m.reads[:0], 0
	}
}

// askStale has this node's replica execute a message as it stands. It returns false if the replica is too old.
func (set *Set) askStale(gid shard.GID, m *message, floor time.Time) ([]group.ReadReply, bool) {
	replies, age, ok := set.cfg.Sender.ReadStale(gid, m.reads, set.cfg.MaxStaleness, floor)
	if !ok || delivery.CheckCount(len(replies), len(m.reads)) != nil {
		return nil, false
	}
	set.cfg.Metrics.Stale(age)
	return replies, true
}
