package reads

import (
	"shardkv/node/router/delivery"
	"shardkv/node/router/segment"
)

// Route says where a read is executed. node/router/DESIGN.md has a table of the routes.
type Route uint8

const (
	toLeader     Route = iota // The group's leader executes it, in a wave.
	toBalanced                // The replica that Config.Balance picks executes it, in a wave.
	toOwnReplica              // This node's replica executes it, once it has come as far as the leader.
	toAnyReplica              // The least busy replica executes it, because its key is hot.
	Unconfirmed               // This node's replica executes it as it stands, without asking the leader.
	Alone                     // Its connection sets memory aside, and then sends it in a message of its own.
	noRoute                   // Only a transaction can execute it.
)

// readFlags is what the choice of a route knows about a read.
type readFlags struct {
	marked     bool // It is a part of a spanning read.
	large      bool // Its reply is too large to share a message, and no memory is set aside for it yet.
	readOnly   bool // Its connection sent READONLY.
	hot        bool // Its key is hot.
	knowsFloor bool // The caller is its connection, which knows the writes that a stale read must show.
	inWave     bool // It is in the message of a wave, which leaves this node's follower aside.
}

func flagsOf(s *segment.Segment) readFlags {
	return readFlags{marked: s.Marked(), large: s.Read.Room != 0, readOnly: s.Read.ReadOnly, hot: s.Read.Hot}
}

// placement tells where the replicas of a group are. It is asked only if the answer matters,
// because asking may take a lock.
type placement interface {
	// hosted says whether this node has a replica.
	hosted() bool
	// follows says whether this node has a replica that does not lead, and is not passed over.
	follows() bool
}

// chooseRoute is the one place that chooses the route of a read. It is pure.
func chooseRoute(cfg *Config, read readFlags, group placement) Route {
	switch {
	case read.large && read.marked: // The parts of a spanning read are not sent one by one.
		return noRoute
	case read.large:
		return Alone
	case read.marked: // A mark means nothing to the other replicas.
		return toLeader
	case read.readOnly && read.knowsFloor && cfg.MaxStaleness > 0 && group.hosted():
		return Unconfirmed
	case (cfg.FollowerReads || read.readOnly || read.hot) && !read.inWave && group.follows():
		return toOwnReplica
	case cfg.Balance != ToLeader:
		return toBalanced
	case read.hot && !group.hosted(): // For the leader's node, forwarding would cost more than answering.
		return toAnyReplica
	}
	return toLeader
}

func (o *outbox) hosted() bool { return o.gid != 0 && o.set.cfg.Table.Hosts(o.gid) }

func (o *outbox) follows() bool {
	return !o.set.dispatcher.Leads(o.gid) && o.hosted() && !o.others.Rests(o.set.cfg.Self)
}

// choose returns the route of a segment's next read, and the outbox of the group that serves its shard.
// The number of that group is 0 if there is none.
func (set *Set) choose(s *segment.Segment, knowsFloor bool) (Route, *outbox) {
	o := set.outbox(set.dispatcher.Serving(s.Shard))
	flags := flagsOf(s)
	flags.knowsFloor = knowsFloor
	return chooseRoute(&set.cfg, flags, o), o
}

// Submit routes reads for their connection, and returns the queue that it has put them into, if any.
// It leaves two routes to the caller, which goes on with ReadStale for Unconfirmed and with SendAlone for Alone.
func (set *Set) Submit(s *segment.Segment) (Route, *Queue) {
	route, o := set.choose(s, true)
	if route == Unconfirmed || route == Alone {
		return route, nil
	}
	return route, o.put(s, route)
}

// Reroute routes reads that an attempt has left unanswered. It returns the queue that it has put them into, if any.
func (set *Set) Reroute(s *segment.Segment) *Queue {
	route, o := set.choose(s, false)
	return o.put(s, route)
}

// put adds reads to the queue of their route. It returns nil if they are refused, are left to their
// connection, or will be routed again later.
func (o *outbox) put(s *segment.Segment, route Route) *Queue {
	switch {
	case route == noRoute:
		s.RefuseRest(delivery.Reason{Cause: delivery.Locked}.Reply())
	case route == Alone:
		s.Resubmit()
	case o.gid == 0:
		o.set.pause(s, delivery.Reason{Cause: delivery.NoOwner, Shard: s.Shard})
	default:
		q := o.queue(route)
		q.waiting.Put(s)
		return q
	}
	return nil
}
