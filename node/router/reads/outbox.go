package reads

import (
	"shardkv/internal/shard"
	"shardkv/node/router/delivery"
	"shardkv/node/router/segment"
)

// outbox holds the reads that wait for a message to one group.
type outbox struct {
	set    *Set
	gid    shard.GID
	leader leaderState
	others delivery.Targets

	wave Queue // for the routes toLeader and toBalanced
	own  Queue // for toOwnReplica
	hot  Queue // for toAnyReplica
}

// Queue holds the reads that may share a message. A few senders take messages from it, and while
// those are on their way the next one fills.
type Queue struct {
	outbox  *outbox
	route   Route // toLeader stands for both routes of a wave.
	waiting delivery.SendQueue[*segment.Segment]
}

func (set *Set) outbox(gid shard.GID) *outbox {
	if o, ok := set.outboxes.Load(gid); ok {
		return o.(*outbox)
	}
	fresh := &outbox{set: set, gid: gid}
	fresh.wave = Queue{outbox: fresh, route: toLeader}
	fresh.own = Queue{outbox: fresh, route: toOwnReplica}
	fresh.hot = Queue{outbox: fresh, route: toAnyReplica}
	o, _ := set.outboxes.LoadOrStore(gid, fresh)
	return o.(*outbox)
}

func (o *outbox) queue(route Route) *Queue {
	switch route {
	case toOwnReplica:
		return &o.own
	case toAnyReplica:
		return &o.hot
	}
	return &o.wave
}

// InWave says whether the queue's reads leave in waves.
func (q *Queue) InWave() bool { return q.route == toLeader }

// Claim makes the caller a sender, if one is needed. Start or SendOnce must then follow.
// The sender of a queue that is InWave sends the whole wave.
func (q *Queue) Claim() bool {
	o := q.outbox
	switch q.route {
	case toOwnReplica:
		return q.waiting.Claim(delivery.LocalFlights, fillMessage)
	case toAnyReplica:
		return q.waiting.Claim(max(1, len(o.set.cfg.Table.Replicas(o.gid))), nil)
	}
	if !q.claimFlight() {
		return false
	}
	return o.set.waves.join(q)
}

// claimFlight takes a flight for the next wave. A few reads rather wait for the message under way,
// unless the waves are paced anyway or the messages go to several nodes.
func (q *Queue) claimFlight() bool {
	o := q.outbox
	balanced := o.set.cfg.Balance != ToLeader && !o.set.dispatcher.Leads(o.gid)
	if balanced || o.set.waves.paced.Load() {
		return q.waiting.Claim(o.flights(), nil)
	}
	return q.waiting.Claim(o.flights(), fillMessage)
}

// flights returns how many waves may have a message under way to the group.
func (o *outbox) flights() int {
	switch {
	case o.set.dispatcher.Leads(o.gid):
		return delivery.LocalFlights
	case o.set.cfg.Balance != ToLeader:
		return delivery.RemoteFlights * max(1, len(o.set.cfg.Table.Replicas(o.gid)))
	}
	return delivery.RemoteFlights
}

// fillMessage says whether segments hold FillReads reads.
func fillMessage(segs []*segment.Segment) bool {
	reads := 0
	for _, s := range segs {
		reads += len(s.Ops)
		if reads >= FillReads {
			return true
		}
	}
	return false
}

// Kick implements delivery.Kicker.
func (q *Queue) Kick() {
	if q.Claim() {
		q.Start()
	}
}

// Start has a worker empty a queue that was claimed.
func (q *Queue) Start() { q.outbox.set.readers.Go(q) }

// drain is the job of that worker.
func (q *Queue) drain() {
	if q.InWave() {
		sendWaves(q.startWave())
		return
	}
	for q.sendNext(segment.Worker) {
	}
}

// SendOnce sends one message of a claimed queue in the caller's goroutine, and leaves what has come
// meanwhile to a worker.
func (q *Queue) SendOnce(by segment.Sender) {
	if q.InWave() {
		q.runWave(by)
		return
	}
	if q.sendNext(by) {
		q.waiting.Leave()
		q.Kick()
	}
}
