package router

import (
	"runtime"
	"sync"
	"sync/atomic"

	"shardkv/internal/shard"
	"shardkv/internal/wake"
)

// outbox is what goes to one group: queues that have a batch to send, and reads.
type outbox struct {
	r      *Router
	gid    shard.GID
	clock  atomic.Int64 // the group's log time as last told to this node, ms
	writes line[*queue]
	reads  line[*segment]
	near   line[*segment] // reads for this node's replica, which does not lead
	hot    line[*segment] // reads of hot keys, for any replica
	tenure atomic.Pointer[tenure]
	turns  wake.Timeouts // of what replicas read that do not lead
	others targets

	steps   line[*stepDelivery]
	queries line[*queryDelivery]
}

// kind tells the lines of an outbox apart.
type kind uint8

const (
	writing kind = iota
	reading
	readingNear
	readingHot
	stepping
	querying
)

func newOutbox(r *Router, gid shard.GID) *outbox { return &outbox{r: r, gid: gid} }

// told takes note of the group's log time.
func (o *outbox) told(clock int64) {
	for {
		old := o.clock.Load()
		if clock <= old || o.clock.CompareAndSwap(old, clock) {
			return
		}
	}
}

// line is a queue with a few senders: while their messages are on the way the
// next one fills. A sender is a goroutine that holds a flight.
type line[T any] struct {
	mu      sync.Mutex
	list    []T
	flights int
	claimed bool // one of the senders has yet to take what is in the list
	rest    bool // a message had no room for what is in the list
}

func (l *line[T]) put(item T) {
	l.mu.Lock()
	l.list = append(l.list, item)
	l.mu.Unlock()
}

// claim makes the caller a sender, if there is work for one more: beside others
// only if what waits is enough (nil = always), or had no room in a message.
func (l *line[T]) claim(limit int, enough func([]T) bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.list) == 0 || l.claimed || l.flights >= limit || l.flights > 0 && !l.rest && enough != nil && !enough(l.list) {
		return false
	}
	l.flights++
	l.claimed = true
	return true
}

// take moves up to n items to the end of to. If there are none the caller is
// no sender any more: whoever puts the next item finds one flight less.
func (l *line[T]) take(to []T, n int) []T {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.claimed, l.rest = false, len(l.list) > n
	n = min(n, len(l.list))
	if n == 0 {
		l.flights--
		return to
	}
	to = append(to, l.list[:n]...)
	rest := copy(l.list, l.list[n:])
	clear(l.list[rest:])
	l.list = l.list[:rest]
	return to
}

// putBack returns items that a message had no room for, to the front.
func (l *line[T]) putBack(items []T) {
	if len(items) == 0 {
		return
	}
	l.mu.Lock()
	l.list = append(append(make([]T, 0, len(items)+len(l.list)), items...), l.list...)
	l.rest = true
	l.mu.Unlock()
}

// leave ends the caller's time as a sender.
func (l *line[T]) leave() {
	l.mu.Lock()
	l.flights--
	l.mu.Unlock()
}

// claim makes the caller a sender of a kind, if one is needed.
func (o *outbox) claim(k kind) bool {
	node, _ := o.r.cfg.Table.Leader(o.gid)
	local := node == o.r.cfg.Self
	switch {
	case k == stepping && local:
		return o.steps.claim(localFlights, nil)
	case k == stepping:
		return o.steps.claim(remoteFlights, nil)
	case k == querying:
		return o.queries.claim(remoteFlights, nil)
	case k == readingNear:
		return o.near.claim(localFlights, fillMessage)
	case k == readingHot:
		return o.hot.claim(max(1, len(o.r.cfg.Table.Replicas(o.gid))), nil)
	case k == writing && local:
		return o.writes.claim(localFlights, nil)
	case k == writing:
		return o.writes.claim(remoteFlights, nil)
	case local:
		return o.reads.claim(localFlights, fillMessage)
	case o.r.cfg.Balance != ToLeader: // they go to several nodes
		return o.reads.claim(remoteFlights*max(1, len(o.r.cfg.Table.Replicas(o.gid))), nil)
	}
	return o.reads.claim(remoteFlights, fillMessage)
}

// fillMessage says whether segments hold fillReads reads.
func fillMessage(segs []*segment) bool {
	reads := 0
	for _, s := range segs {
		if reads += len(s.ops); reads >= fillReads {
			return true
		}
	}
	return false
}

// line is where reads of a kind wait.
func (o *outbox) line(k kind) *line[*segment] {
	switch k {
	case readingNear:
		return &o.near
	case readingHot:
		return &o.hot
	}
	return &o.reads
}

// once sends one message; false if there was none, then the flight has ended.
func (o *outbox) once(k kind, loop bool) bool {
	// Clients whose commands have arrived go first: those then cost no message of
	// their own, and reads on the leader's node no probe.
	runtime.Gosched()
	switch k {
	case writing:
		return o.sendWrites(loop)
	case stepping:
		return sendLine(o, k, &o.steps, o.r.executeSteps)
	case querying:
		return sendLine(o, k, &o.queries, o.r.cfg.Querier.Query)
	}
	return o.sendReads(k, loop)
}

// kick starts a sender if one is needed.
func (o *outbox) kick(k kind) {
	if o.claim(k) {
		o.r.senders.Go(touch{o, k})
	}
}

// send empties a line that was claimed.
func send(t touch) {
	for t.outbox.once(t.kind, true) {
	}
}

// runOnce sends one message in the caller's goroutine, if a sender is needed,
// and leaves what has come meanwhile to another.
func (o *outbox) runOnce(k kind) bool {
	if !o.claim(k) {
		return false
	}
	if !o.once(k, false) {
		return true
	}
	if k == writing {
		o.writes.leave()
	} else {
		o.line(k).leave()
	}
	o.kick(k)
	return true
}
