package lanes

import (
	"context"
	"runtime"
	"sync"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/node/router/delivery"
	"shardkv/node/router/segment"
)

// sent is a batch in a message.
type sent struct {
	queue  *queue
	flight uint64
}

// writeMessage is what one call of Execute carries.
type writeMessage struct {
	queues   []*queue // taken from the outbox
	sent     []sent
	batches  []machine.Batch
	commands int
	weight   int
	cutoff   time.Time // see delivery.SendQueue.Cutoff
	expiry   time.Time // see delivery.Message
	queuedAt time.Time // likewise
}

var writeMessages = sync.Pool{New: func() any { return new(writeMessage) }}

// fits says whether there is room; for a first command there always is.
func (m *writeMessage) fits(commands, weight int) bool {
	if m.commands == 0 && commands == 1 {
		return true
	}
	return m.commands+commands <= segment.MaxBatchCommands && m.weight+weight <= segment.MaxBatchBytes
}

// add is called with q locked.
func (m *writeMessage) add(q *queue, b machine.Batch) {
	m.sent = append(m.sent, sent{q, q.flight})
	m.batches = append(m.batches, b)
	m.commands += len(b.Commands)
	m.weight += q.weight
	for _, o := range q.batch {
		if o.State == flying {
			m.expiry = transport.Earlier(m.expiry, o.Seg.Call.Until)
		}
	}
	queuedAt := q.batch[0].Seg.QueuedAt
	if q.attempts > 0 {
		q.retriedAt = time.Now()
	}
	if queuedAt.Before(q.retriedAt) { // A wait behind a move or an election is no sign of load.
		queuedAt = q.retriedAt
	}
	m.queuedAt = transport.Earlier(m.queuedAt, queuedAt)
}

func (m *writeMessage) recycle() {
	clear(m.queues)
	clear(m.sent)
	clear(m.batches)
	*m = writeMessage{queues: m.queues[:0], sent: m.sent[:0], batches: m.batches[:0]}
	writeMessages.Put(m)
}

// sendNext sends one message of batches. It returns false if there was none, which ends the caller's flight.
func (o *writeOutbox) sendNext(by segment.Sender) bool {
	runtime.Gosched() // Clients whose commands have arrived go first, and so cost no message of their own.
	m := writeMessages.Get().(*writeMessage)
	defer m.recycle()
	for len(m.batches) == 0 {
		m.queues = o.writes.Take(m.queues[:0], segment.MaxBatchCommands)
		if len(m.queues) == 0 {
			return false
		}
		o.fill(m)
	}
	o.execute(m, by)
	return true
}

func (o *writeOutbox) fill(m *writeMessage) {
	clock := o.clock.stamp()
	m.cutoff = o.writes.Cutoff(o.set.cfg.Timeout)
	if m.cutoff.IsZero() { // A write that leaves as its time ends would get -TIMEOUT rather than a refusal.
		m.cutoff = time.Now()
	}
	for i, q := range m.queues {
		if full := q.attempt(clock, m); full {
			o.writes.PutBack(m.queues[i:])
			o.Kick() // they do not wait for the answer
			return
		}
	}
	if len(m.queues) == segment.MaxBatchCommands {
		o.Kick() // nor do those that were not even looked at
	}
}

func (o *writeOutbox) execute(m *writeMessage, by segment.Sender) {
	set := o.set
	flight := o.writes.Depart(m.weight)
	call := delivery.Message{Group: o.gid, Len: len(m.batches), Until: by.Until, Expiry: m.expiry, Class: o.class, QueuedAt: m.queuedAt}
	replies, failure := delivery.Call(set.dispatcher, call,
		func(i int) shard.ID { return m.batches[i].Shard },
		func(ctx context.Context, node string) ([]machine.BatchReply, error) {
			return set.cfg.Sender.Execute(ctx, node, o.gid, m.batches)
		})
	o.writes.Arrive(flight, failure == nil)
	o.clock.observe(replies)
	for i, s := range m.sent {
		switch q := s.queue; {
		case i < len(replies):
			set.dispatcher.Learn(q.shard, replies[i].Code, o.gid, replies[i].Ask)
			o.goOn(q, q.answered(s.flight, o.gid, replies[i]), by)
		case failure != nil && !failure.InDoubt:
			o.goOn(q, q.refused(s.flight, failure.Why), by)
		default: // if the answer had no room for it, the dedup table has the reply
			o.goOn(q, q.doubtful(s.flight), by)
		}
	}
}

// goOn does with a queue what its attempt's end asks for.
func (o *writeOutbox) goOn(q *queue, what next, by segment.Sender) {
	switch what {
	case again:
		to := o.set.routeWrite(q)
		comesBack := by == segment.Worker && to == o
		if to != nil && !comesBack {
			to.Kick()
		}
	case pause:
		o.set.pause(q)
	}
}
