package lanes

import (
	"sync"
	"sync/atomic"

	"shardkv/internal/shard"
	"shardkv/node/router/delivery"
	"shardkv/node/router/overload"
	"shardkv/node/router/segment"
)

// writeOutbox holds the queues that have a batch to send to one group.
type writeOutbox struct {
	set     *Set
	gid     shard.GID
	class   overload.Class
	clock   logClock
	writes  delivery.SendQueue[*queue]
	written atomic.Uint64 // rounds that have finished in time, and given memory for writes back

	toCaches sync.Map // class -> *writeOutbox for the writes to a cache, since a leader delays a message as a whole
}

// writeOutbox returns the outbox for the writes of a class to a group.
func (set *Set) writeOutbox(gid shard.GID, c class) *writeOutbox {
	plain := set.plainOutbox(gid)
	cache := c &^ wideClass
	if cache == 0 {
		return plain
	}
	o, ok := plain.toCaches.Load(cache)
	if !ok {
		o, _ = plain.toCaches.LoadOrStore(cache, &writeOutbox{set: set, gid: gid, class: overload.WritesToCache(cache.db())})
	}
	return o.(*writeOutbox)
}

func (set *Set) plainOutbox(gid shard.GID) *writeOutbox {
	o, ok := set.outboxes.Load(gid)
	if !ok {
		o, _ = set.outboxes.LoadOrStore(gid, &writeOutbox{set: set, gid: gid, class: overload.Writes})
	}
	return o.(*writeOutbox)
}

// Claim makes the caller a sender, if one is needed. Start or SendOnce must then follow.
func (o *writeOutbox) Claim() bool {
	if o.set.dispatcher.Leads(o.gid) {
		return o.writes.Claim(delivery.LocalFlights, nil)
	}
	return o.writes.Claim(delivery.RemoteFlights, nil)
}

// Kick implements delivery.Kicker.
func (o *writeOutbox) Kick() {
	if o.Claim() {
		o.Start()
	}
}

// Start has a worker empty an outbox that was claimed.
func (o *writeOutbox) Start() { o.set.writers.Go(o) }

// drain is the job of that worker.
func (o *writeOutbox) drain() {
	for o.sendNext(segment.Worker) {
	}
}

// SendOnce sends one message of a claimed outbox in the caller's goroutine, and leaves what has come
// meanwhile to a worker.
func (o *writeOutbox) SendOnce(by segment.Sender) {
	if o.sendNext(by) {
		o.writes.Leave()
		o.Kick()
	}
}
