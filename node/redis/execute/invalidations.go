package execute

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/node/redis/reply"
	"shardkv/node/redis/tracking"
)

const (
	invalidateChannel = "__redis__:invalidate" // carries redirected invalidations in RESP2
	broadcastKeys     = 1024                   // in one message
)

// Wake implements tracking.Conn.
func (p *pushes) Wake() { p.others.Go(p.deliver) }

// Keep implements tracking.Conn and pubsub.Conn.
func (p *pushes) Keep(bytes int64) error { return p.client.IO.Account.Keep(bytes) }

// Charge implements tracking.Conn and pubsub.Conn.
func (p *pushes) Charge(bytes int64) { p.client.IO.Account.Change(bytes) }

// CanRead implements tracking.Conn.
func (p *pushes) CanRead(key []byte) bool { return p.client.User().CanRead(key) }

// writeInvalidations writes those that wait. Pushes are paused, and every read is answered.
func (p *pushes) writeInvalidations() {
	if !p.tracker.Waiting() {
		return
	}
	pending, options, resp3 := p.tracker.Drain(), p.tracker.Options(), p.client.Protocol() == 3
	if p.client.AtSentinelPort { // As in Redis, it takes CLIENT TRACKING but has no keys.
		return
	}
	if pending.Broken && resp3 {
		p.client.IO.Writer.Reply(kv.Reply{Kind: kv.Push, Items: []kv.Reply{reply.Text("tracking-redir-broken"), reply.Int(options.RedirectID)}})
	}
	if resp3 {
		p.writeInvalidation(pending.Own, options != nil && options.Broadcast)
	}
	if resp3 || p.client.Subscribed() {
		// Either connection may have changed its user since the redirection began.
		pending.Redirected.Keys = slices.DeleteFunc(pending.Redirected.Keys, func(key string) bool { return !p.CanRead([]byte(key)) })
		p.writeInvalidation(pending.Redirected, false)
	}
}

// endBatch sends invalidations along with the replies, as Redis does. Those that are
// redirected must not leave before them.
func (p *pushes) endBatch() {
	if o := p.tracker.Options(); o != nil && o.Redirect == nil {
		p.writeInvalidations()
	}
}

func (p *pushes) writeInvalidation(inv tracking.Invalidation, broadcast bool) {
	w, size := p.client.IO.Writer, 1
	if inv.All {
		p.beginInvalidation()
		w.Null()
	} else if broadcast {
		slices.Sort(inv.Keys)
		inv.Keys, size = slices.Compact(inv.Keys), broadcastKeys
	}
	for keys := range slices.Chunk(inv.Keys, size) {
		p.beginInvalidation()
		w.Array(len(keys))
		for _, key := range keys {
			w.BulkString(key)
		}
	}
}

func (p *pushes) beginInvalidation() {
	w := p.client.IO.Writer
	if p.client.Protocol() == 3 {
		w.Push(2)
		w.BulkString("invalidate")
	} else {
		w.Push(3)
		w.BulkString("message")
		w.BulkString(invalidateChannel)
	}
}
