package pubsub

import (
	"context"
	"errors"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/messaging/gaps"
	"shardkv/node/messaging/presence"
	"shardkv/node/peers/peercall"
)

const (
	maxLag      = 32 << 20  // bytes queued for a lagging peer; further messages are dropped
	batchBytes  = 512 << 10 // a batch ends with the message that passes this size
	sendTimeout = 5 * time.Second
	sendTries   = 3 // of a call that the peer refuses
	retryPause  = 100 * time.Millisecond
	// giveUpAfter is how long messages wait for a silent peer. One that is paused for longer closes its subscribers anyway.
	giveUpAfter = presence.CloseAfter * time.Millisecond
)

// item is a message of a publication.
type item struct {
	*Message
	publication *publication
	position    int
	backlog     bool // it is counted in Broker.backlog
}

// outbox queues messages for one peer. It exists while it has some or the peer is behind.
// Broker.mu guards it.
type outbox struct {
	broker  *Broker
	node    string
	queue   []item // begins with the batch in flight
	sending int    // items of that batch
	bytes   int64
	lagging bool

	behind    bool            // The peer is lagging, or has yet to get what was queued meanwhile.
	witnessed <-chan struct{} // is closed once another node knows that, or none answers
	lost      gaps.Loss       // that the peer has not confirmed
}

// add needs no limit unless the peer is lagging, because each publisher waits.
func (o *outbox) add(items []item) {
	for _, it := range items {
		if o.lagging && o.bytes+it.size() > maxLag {
			o.drop(it)
		} else {
			o.keep(it)
		}
	}
}

// keep queues an item. If no publisher waits for it, it needs memory of its own.
func (o *outbox) keep(it item) {
	if o.lagging && !it.backlog {
		if it.backlog = o.broker.backlog.TryGrow(it.size()); !it.backlog {
			o.drop(it)
			return
		}
	}
	o.queue, o.bytes = append(o.queue, it), o.bytes+it.size()
}

func (o *outbox) drop(it item) {
	if !it.DryRun {
		o.broker.dropped.Add(1)
		o.lost.Add(gaps.Channel{Name: string(it.Channel), Sharded: it.Kind == ShardChannel}, o.broker.seq.Add(1))
	}
}

func (o *outbox) setLagging() {
	if o.lagging {
		return
	}
	o.lagging = true
	if !o.behind {
		o.behind = true
		o.witnessed = o.broadcast()
	}
	for _, it := range o.queue {
		if p := it.publication; p.awaited[o] > 0 {
			p.witnessed = append(p.witnessed, o.witnessed)
			p.release(o)
		}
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
		batch, all, news := o.nextBatch()
		start := time.Now()
		var counts []byte
		var err error
		if news {
			err = o.retry(o.tell)
		}
		if err == nil {
			counts, err = o.send(batch)
		}
		more = o.finish(batch, counts, err, all && time.Since(start) < countTimeout)
	}
}

// nextBatch also says whether the batch has the whole queue, and whether a notice must precede it.
func (o *outbox) nextBatch() (batch []item, all, news bool) {
	o.broker.mu.Lock()
	defer o.broker.mu.Unlock()
	news = o.lost.Num != 0
	if o.behind && !o.lagging && (len(o.queue) == 0 || !o.queue[0].backlog) {
		o.behind = false
		news = true
	}
	n := 0
	for size := int64(0); n < len(o.queue) && size < batchBytes; n++ {
		if n > 0 && o.queue[n].large() {
			break
		}
		size += o.queue[n].size()
	}
	o.sending = n
	return o.queue[:n], n == len(o.queue), news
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

func (o *outbox) call(method peercall.Method[[]byte, []byte], req []byte) (counts []byte, err error) {
	err = o.retry(func(ctx context.Context) (err error) {
		counts, err = method.Ask(ctx, o.broker.net, o.node, req)
		return err
	})
	return counts, err
}

// retry repeats a call until one fails that began after giveUpAfter. The peer is lagging from the first failure on.
func (o *outbox) retry(call func(ctx context.Context) error) error {
	b := o.broker
	var waited time.Duration
	for try := 1; ; try++ {
		start := time.Now()
		ctx, cancel := context.WithTimeout(b.ctx, sendTimeout)
		err := call(ctx)
		cancel()
		if err == nil {
			return nil
		}
		b.mu.Lock()
		o.setLagging()
		b.mu.Unlock()
		if waited >= giveUpAfter || refused(err) && try >= sendTries || !wake.Sleep(b.ctx, retryPause) {
			return err
		}
		waited += min(time.Since(start), sendTimeout) // A pause of this node says nothing of the peer.
	}
}

func refused(err error) bool {
	_, answered := errors.AsType[*transport.RemoteError](err)
	return answered
}

// finish takes a batch off the queue and reports whether the outbox goes on.
func (o *outbox) finish(batch []item, counts []byte, err error, caughtUp bool) bool {
	b := o.broker
	gone := err != nil && (b.ctx.Err() != nil || !slices.Contains(b.recipients(), o.node))
	b.mu.Lock()
	defer b.mu.Unlock()
	if gone || err != nil && !refused(err) {
		batch = o.queue
	}
	r := wire.NewReader(counts)
	for _, it := range batch {
		if o.bytes -= it.size(); it.backlog {
			b.backlog.Shrink(it.size())
		}
		if err != nil {
			o.drop(it)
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
	if err == nil && caughtUp {
		o.lagging = false
	}
	if gone {
		delete(b.offered, o.node) // It is told of its loss when it returns.
	}
	if gone || !o.behind && len(o.queue) == 0 {
		delete(b.outboxes, o.node)
		return false
	}
	return true
}
