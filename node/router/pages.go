package router

import (
	"context"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/local/budget"
	"shardkv/node/router/delivery"
	"shardkv/node/router/paging"
)

// pagedReply stands in for a reply that a paging.Sink has written.
var pagedReply = kv.Reply{Kind: kv.Array}

// heldReplies is how many bytes of a pipeline's replies may wait for a later transaction.
const heldReplies = 1 << 20

// writeEarlier writes the first n replies of the pipeline if they are large. They count as memory of
// the request, so a transaction behind them could be refused although it fits alone.
func (c *Conn) writeEarlier(n int) {
	ctx := c.deadline.Caller()
	sink := paging.From(ctx)
	if sink == nil || budget.From(ctx).Held() <= heldReplies || c.deadline.Expired() {
		return
	}
	if sink.Flush(c.replies[:n]) {
		c.deadline.Restart() // The wait for a slow reader does not count.
	}
}

// readInPages writes a reply to the caller's paging.Sink, behind earlier ones. It waits for a pin
// for up to deadline.MaxTimeouts.
func (c *Conn) readInPages(read group.Read, earlier []kv.Reply) kv.Reply {
	cmd, sink := read.Command, paging.From(c.deadline.Caller())
	for began := time.Now(); ; {
		reply, again := c.readPages(read, sink, earlier)
		if !again || !c.deadline.MayWait(began) {
			return reply
		}
		if cmd.Op == kv.OpGet { // slow readers may keep the pins, and a string may fit a transaction
			c.deadline.Restart()
			if whole := c.atomically(cmd); whole.Kind != kv.Error {
				return whole
			}
		}
	}
}

// readPages writes a reply to the sink, behind earlier ones. If it writes nothing, again says
// whether another attempt may succeed: the leader had no pin to spare, or has lost it.
func (c *Conn) readPages(read group.Read, sink paging.Sink, earlier []kv.Reply) (reply kv.Reply, again bool) {
	timeout := c.r.cfg.Timeout
	opening, cancel := context.WithTimeout(c.deadline.Caller(), timeout)
	defer cancel()
	out := c.r.pins.Deliver(opening, delivery.Request[group.Read]{Body: read, Shard: read.Shard, Alone: true})[0]
	if !out.Final || out.Answer.Reader == nil {
		return out.Why.Err().Reply(), out.Why.Cause == delivery.Overloaded
	}
	reply, begun := pagedReply, false
	err := out.Answer.Reader.Each(c.deadline.Caller(), timeout, func(page kv.Page) error {
		switch {
		case !begun && page.Head == nil:
			return nil
		case !begun && page.Last && page.Len == 0:
			reply = *page.Head
			return nil
		case !begun:
			begun = true
			sink.Begin(earlier)
		case page.Head != nil:
			return page.Head.Err()
		}
		return sink.Write(page)
	})
	switch {
	case err == nil:
		return reply, false
	case begun:
		sink.Abort()
	}
	return delivery.Reason{Cause: delivery.Unreachable, Group: c.r.dispatcher.Serving(read.Shard)}.Reply(), !begun
}

// pinProtocol is the delivery.Protocol that begins paged reads, each of which travels alone.
type pinProtocol struct{ r *Router }

func (p pinProtocol) Send(ctx context.Context, node string, gid shard.GID, reads []delivery.Request[group.Read]) ([]paging.Opened, error) {
	opened, err := p.r.cfg.Pages.Open(ctx, node, gid, reads[0].Body)
	return []paging.Opened{opened}, err
}

func (p pinProtocol) Judge(r delivery.Request[group.Read], from shard.GID, opened paging.Opened) (delivery.Reason, bool) {
	p.r.dispatcher.Learn(r.Shard, opened.Code, from, opened.Ask)
	why := delivery.ReasonOf(opened.Code, from, r.Shard)
	return why, opened.Code == machine.OK || why.Cause == delivery.Misrouted
}
