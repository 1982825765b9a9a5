package lanes

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/node/router/delivery"
)

var lockedReply = delivery.Reason{Cause: delivery.Locked}.Reply()

func isDeferred(p kv.Reply) bool { return p.Code() == kv.Deferred || p.Code() == kv.Skipped }

// HandedBack says whether a command was not executed, and is left to the caller of Run: it or an
// earlier one of its shard met a lock or a budget, or is read again. So it holds up no lane.
func HandedBack(p kv.Reply) bool { return p.Code() == kv.Locked || isDeferred(p) }

// handBack ends a batch that was refused as machine.Locked, and the rest of its segments.
func (q *queue) handBack() next {
	return q.handBackRest(slices.Repeat([]kv.Reply{lockedReply}, len(q.batch)))
}

// handBackRest ends a batch whose last commands were not executed, and the rest of their segments.
func (q *queue) handBackRest(replies []kv.Reply) next {
	for i, o := range q.batch {
		if HandedBack(replies[i]) {
			o.Seg.Locked.Store(true)
		}
	}
	n := 0
	for n < len(q.waiting) && q.waiting[n].Seg.Locked.Load() {
		n++
	}
	replies = slices.Concat(replies, slices.Repeat([]kv.Reply{lockedReply}, n))
	q.batch = append(q.batch, q.waiting[:n]...)
	q.waiting = slices.Delete(q.waiting, 0, n)
	for i, o := range q.batch {
		q.finish(o, replies[i])
	}
	return q.goOn()
}
