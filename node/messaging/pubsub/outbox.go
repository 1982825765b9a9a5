package pubsub

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/wire"
	"shardkv/node/peers/peercall"
)

const (
	maxLag      = 32 << 20  // bytes queued for a lagging peer; further messages are dropped
	batchBytes  = 512 << 10 // a batch ends with the message that passes this size
	sendTimeout = 5 * time.Second
	sendTries   = 3
	retryPause  = 100 * time.Millisecond
)

// item is a message of a publication.
type item struct {
	*Message
	publication *publication
	position    int
	backlog     bool // it is counted in Broker.backlog
}

// outbox queues messages for one peer. It exists while it has some or the peer is lagging.
// Broker.mu guards it.
type outbox struct {
	broker  *Broker
	node    string
	queue   []item // begins with the batch in flight
	sending int    // items of that batch
	bytes   int64
	lagging bool
}

// add needs no limit unless the peer is lagging, because each publisher waits.
func (o *outbox) add(items []item) {
	for _, it := range items {
		if o.lagging && o.bytes+it.size() > maxLag {
			o.broker.dropped.Add(1)
		} else {
			o.keep(it)
		}
	}
}

// keep queues an item. If no publisher waits for it, it needs memory of its own.
func (o *outbox) keep(it item) {
	if o.lagging && !it.backlog {
		if it.backlog = o.broker.backlog.TryGrow(it.size()); !it.backlog {
			o.broker.dropped.Add(1)
			return
		}
	}
	o.queue, o.bytes = append(o.queue, it), o.bytes+it.size()
}

func (o *outbox) setLagging() {
	if o.lagging {
		return
	}
	o.lagging = true
	for _, it := range o.queue {
		it.publication.release(o)
	}
	unsent := slices.Clone(o.queue[o.sending:])
	clear(o.queue[o.sending:])
	o.queue = o.queue[:o.sending]
	for _, it := range unsent {
		o.bytes -= it.size()
		o.keep(it)
	}
}

// run sends batches. After a failure it sends even empty ones, to learn when the peer is back.
func (o *outbox) run() {
	for more := true; more; {
		batch, all := o.nextBatch()
		start := time.Now()
		counts, err := o.send(batch)
		more = o.finish(batch, counts, err, all && time.Since(start) < countTimeout)
	}
}

func (o *outbox) nextBatch() (batch []item, all bool) {
	o.broker.mu.Lock()
	defer o.broker.mu.Unlock()
	n := 0
	for size := int64(0); n < len(o.queue) && size < batchBytes; n++ {
		if n > 0 && o.queue[n].large() {
			break
		}
		size += o.queue[n].size()
	}
	o.sending = n
	return o.queue[:n], n == len(o.queue)
}

func (o *outbox) send(batch []item) (counts []byte, err error) {
	b := o.broker
	if len(batch) == 1 && batch[0].large() {
		return o.sendParts(batch[0].Message)
	}
	req := wire.AppendUvarints(nil, b.epoch, b.seq.Add(1))
	for _, it := range batch {
		req = it.append(req)
	}
	return o.call(publishCall, req)
}

// call tries a request a few times. The peer is lagging from the first failure on.
func (o *outbox) call(method peercall.Method[[]byte, []byte], req []byte) (counts []byte, err error) {
	b := o.broker
	ctx, cancel := context.WithTimeout(b.ctx, sendTimeout)
	defer cancel()
	for try := 1; ; try++ {
		if counts, err = method.Ask(ctx, b.net, o.node, req); err == nil {
			return counts, nil
		}
		b.mu.Lock()
		o.setLagging()
		b.mu.Unlock()
		if try == sendTries || !wake.Sleep(ctx, retryPause) {
			return nil, err
		}
	}
}

// finish takes a batch off the queue and reports whether the outbox goes on.
func (o *outbox) finish(batch []item, counts []byte, err error, caughtUp bool) bool {
	b := o.broker
	gone := err != nil && (b.ctx.Err() != nil || !slices.Contains(b.peers(), o.node))
	b.mu.Lock()
	defer b.mu.Unlock()
	if gone {
		batch = o.queue
	}
	r := wire.NewReader(counts)
	for _, it := range batch {
		if o.bytes -= it.size(); it.backlog {
			b.backlog.Shrink(it.size())
		}
		if n, p := r.Uvarint(), it.publication; p.awaited[o] > 0 {
			p.receivers[it.position] += int(n)
			if p.awaited[o]--; p.awaited[o] == 0 {
				p.release(o)
			}
		}
	}
	clear(o.queue[:len(batch)])
	o.queue, o.sending = o.queue[len(batch):], 0
	if err != nil {
		b.dropped.Add(int64(len(batch)))
	} else if caughtUp {
		o.lagging = false
	}
	if gone || !o.lagging && len(o.queue) == 0 {
		delete(b.outboxes, o.node)
		return false
	}
	return true
}
