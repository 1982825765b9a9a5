package lanes

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/shard"
	"shardkv/node/internal/budget"
	"shardkv/node/router/internal/delivery"
)

// outbox is what goes to one group: queues that have a batch to send, and reads.
type outbox struct {
	set     *Set
	gid     shard.GID
	clock   logClock
	writes  delivery.SendQueue[*queue]
	reads   delivery.SendQueue[*segment] // for the next wave
	leader  leaderState
	near    delivery.SendQueue[*segment] // reads for this node's replica, which does not lead
	hot     delivery.SendQueue[*segment] // reads of hot keys, for any replica
	others  delivery.Targets
	large   budget.Window // of writes with a large argument
	written atomic.Uint64 // rounds that have finished in time, and given memory for writes back

	toCaches sync.Map // class -> *outbox for the writes to a cache, since a leader delays a message as a whole
}

// kind tells the send queues of an outbox apart.
type kind uint8

const (
	writing kind = iota
	reading
	readingNear
	readingHot
)

// claim makes the caller a sender of a kind, if one is needed. The sender of reads for the leader
// sends a whole wave.
func (o *outbox) claim(k kind) bool {
	switch {
	case k == reading:
		return o.claimReads() && o.set.waves.join(o)
	case k == readingNear:
		return o.near.Claim(delivery.LocalFlights, fillMessage)
	case k == readingHot:
		return o.hot.Claim(max(1, len(o.set.cfg.Table.Replicas(o.gid))), nil)
	case o.set.dispatcher.Leads(o.gid):
		return o.writes.Claim(delivery.LocalFlights, nil)
	}
	return o.writes.Claim(delivery.RemoteFlights, nil)
}

// claimReads takes a flight for the next wave. A few reads rather wait for the message under way,
// unless the waves are paced anyway or the messages go to several nodes.
func (o *outbox) claimReads() bool {
	balanced := o.set.cfg.Balance != ToLeader && !o.set.dispatcher.Leads(o.gid)
	if balanced || o.set.waves.paced.Load() {
		return o.reads.Claim(o.readFlights(), nil)
	}
	return o.reads.Claim(o.readFlights(), fillMessage)
}

// readFlights returns how many waves may have a message under way to the group.
func (o *outbox) readFlights() int {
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

// readQueue is where reads of a kind wait.
func (o *outbox) readQueue(k kind) *delivery.SendQueue[*segment] {
	switch k {
	case readingNear:
		return &o.near
	case readingHot:
		return &o.hot
	}
	return &o.reads
}

// once sends one message; false if there was none, then the flight has ended.
// until is zero for a sender that will call again, and otherwise the caller's deadline.
func (o *outbox) once(k kind, until time.Time) bool {
	// Clients whose commands have arrived go first: those then cost no message of their own.
	runtime.Gosched()
	if k == writing {
		return o.sendWrites(until)
	}
	return o.sendReads(k, until)
}

// kick starts a sender if one is needed.
func (o *outbox) kick(k kind) {
	if o.claim(k) {
		o.set.senders.Go(sendTarget{o, k})
	}
}

// send empties a send queue that was claimed.
func send(t sendTarget) {
	if t.kind == reading {
		sendWaves(t.outbox.startWave())
		return
	}
	for t.outbox.once(t.kind, time.Time{}) {
	}
}

// runOnce sends one message in the caller's goroutine, if a sender is needed,
// and leaves what has come meanwhile to another.
func (o *outbox) runOnce(k kind, until time.Time) bool {
	if !o.claim(k) {
		return false
	}
	if k == reading {
		o.runWave(until)
		return true
	}
	if !o.once(k, until) {
		return true
	}
	if k == writing {
		o.writes.Leave()
	} else {
		o.readQueue(k).Leave()
	}
	o.kick(k)
	return true
}

// readKind chooses the send queue for a segment of reads. The leader's node answers hot
// reads itself, since forwarding them would cost it more.
func (o *outbox) readKind(s *segment) kind {
	cfg := &o.set.cfg
	switch {
	case s.marked():
		return reading
	case (cfg.FollowerReads || s.readOnly || s.hot) && o.nearby():
		return readingNear
	case s.hot && cfg.Balance == ToLeader && !cfg.Table.Hosts(o.gid):
		return readingHot
	}
	return reading
}
