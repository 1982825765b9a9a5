package router

import (
	"context"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/node/internal/paging"
	"shardkv/node/router/internal/delivery"
	"shardkv/node/router/internal/lanes"
)

// A read whose reply does not fit a message is executed again by its connection, before the
// later commands of its shard: in pages if it can be, and otherwise as a transaction.

// pagedReply stands in for a reply that a paging.Sink has written.
var pagedReply = kv.Reply{Kind: kv.Array}

// rereads says whether a read is executed again after a reply.
func (r *Router) rereads(cmd kv.Command, p kv.Reply) bool {
	return kv.IsTooLarge(p) && !cmd.IsWrite() && r.txnVersion() >= version.V3
}

// reread returns the final reply to the command at an index of the round, which got an error.
func (c *Conn) reread(index int, cmd kv.Command, id shard.ID, refusal kv.Reply, opt lanes.Options) kv.Reply {
	if cmd.ValuePerKey() && kv.IsTooLarge(refusal) {
		return c.halve(cmd, id, refusal, opt)
	} else if !c.r.rereads(cmd, refusal) {
		return refusal
	}
	c.deadline.Restart() // a long pipeline that advances is no fault
	defer c.deadline.Restart()
	sink := paging.From(c.deadline.Caller())
	if sink == nil || c.r.cfg.Pages == nil || !cmd.Has(kv.FlagPages) {
		return c.atomically(cmd)
	}
	for began := time.Now(); ; {
		reply, again := c.readPages(group.Read{Shard: id, Command: cmd}, sink, c.replies[:c.from+index])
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
