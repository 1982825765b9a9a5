package lanes

import (
	"shardkv/internal/shard"
	"shardkv/node/router/internal/delivery"
)

// readOutbox holds the reads that wait for a message to one group.
type readOutbox struct {
	set    *Set
	gid    shard.GID
	leader leaderState
	others delivery.Targets

	wave readQueue // for the routes toLeader and toBalanced
	own  readQueue // for toOwnReplica
	hot  readQueue // for toAnyReplica
}

// readQueue holds the reads that may share a message. A few senders take messages from it, and while
// those are on their way the next one fills.
type readQueue struct {
	outbox  *readOutbox
	route   Route // toLeader stands for both routes of a wave.
	waiting delivery.SendQueue[*segment]
}

func (set *Set) readOutbox(gid shard.GID) *readOutbox {
	if o, ok := set.readOutboxes.Load(gid); ok {
		return o.(*readOutbox)
	}
	fresh := &readOutbox{set: set, gid: gid}
	fresh.wave = readQueue{outbox: fresh, route: toLeader}
	fresh.own = readQueue{outbox: fresh, route: toOwnReplica}
	fresh.hot = readQueue{outbox: fresh, route: toAnyReplica}
	o, _ := set.readOutboxes.LoadOrStore(gid, fresh)
	return o.(*readOutbox)
}

func (o *readOutbox) queue(route Route) *readQueue {
	switch route {
	case toOwnReplica:
		return &o.own
	case toAnyReplica:
		return &o.hot
	}
	return &o.wave
}

// InWave says whether the queue's reads leave in waves.
func (q *readQueue) InWave() bool { return q.route == toLeader }

// Claim makes the caller a sender, if one is needed. Start or SendOnce must then follow.
// The sender of a queue that is InWave sends the whole wave.
func (q *readQueue) Claim() bool {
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
func (q *readQueue) claimFlight() bool {
	o := q.outbox
	balanced := o.set.cfg.Balance != ToLeader && !o.set.dispatcher.Leads(o.gid)
	if balanced || o.set.waves.paced.Load() {
		return q.waiting.Claim(o.readFlights(), nil)
	}
	return q.waiting.Claim(o.readFlights(), fillMessage)
}

// readFlights returns how many waves may have a message under way to the group.
func (o *readOutbox) readFlights() int {
	switch {
	case o.set.dispatcher.Leads(o.gid):
		return delivery.LocalFlights
	case o.set.cfg.Balance != ToLeader:
		return delivery.RemoteFlights * max(1, len(o.set.cfg.Table.Replicas(o.gid)))
	}
	return delivery.RemoteFlights
}

// fillMessage says whether segments hold FillReads reads.
func fillMessage(segs []*segment) bool {
	reads := 0
	for _, s := range segs {
		reads += len(s.ops)
		if reads >= FillReads {
			return true
		}
	}
	return false
}

// Kick implements delivery.Kicker.
func (q *readQueue) Kick() {
	if q.Claim() {
		q.Start()
	}
}

// Start has a worker empty a queue that was claimed.
func (q *readQueue) Start() { q.outbox.set.readers.Go(q) }

// drain is the job of that worker.
func (q *readQueue) drain() {
	if q.InWave() {
		sendWaves(q.startWave())
		return
	}
	for q.sendNext(worker) {
	}
}

// SendOnce sends one message of a claimed queue in the caller's goroutine, and leaves what has come
// meanwhile to a worker.
func (q *readQueue) SendOnce(by sender) {
	if q.InWave() {
		q.runWave(by)
		return
	}
	if q.sendNext(by) {
		q.waiting.Leave()
		q.Kick()
	}
}
