package lanes

import (
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/segment"
)

// RunWide executes commands, reads among them, in one wide batch that is deduplicated at the first of
// their shards. They must fit a batch. Either each gets its own reply, or all get the same: one that is HandedBack, a
// refusal or -TIMEOUT. The connection must have no unfenced writes.
func (c *Conn) RunWide(cmds []kv.Command, shards []shard.ID, replies []kv.Reply) {
	r := c.newRound(cmds)
	r.class |= wideClass
	r.wide = shards
	r.allocate(len(cmds))
	if c.noMemory != nil {
		for i := range r.ops {
			r.ops[i].Reply = kv.ErrorOf(c.noMemory).Reply()
		}
		c.complete(r, replies, false)
		return
	}
	r.segs = r.segs[:1]
	s := &r.segs[0]
	*s = segment.Segment{Shard: shards[0], Write: true, Ops: make([]*segment.Op, 0, len(cmds))}
	r.call.Add(s, nil)
	for i := range cmds {
		r.ops[i].Cmd = cmds[i]
		s.Add(&r.ops[i])
	}
	r.ready = append(r.ready, s)
	c.complete(r, replies, false)
}

// unit returns the number and weight of the waiting commands, from an index on, that no batch may
// part: one command, or a whole wide segment. alone says that they share their batch with no others.
func (q *queue) unit(at int) (commands, weight int, alone bool) {
	first := q.waiting[at]
	if q.class&wideClass == 0 {
		return 1, first.Cmd.Weight(), first.Cmd.Alone()
	}
	for _, o := range first.Seg.Ops {
		weight += o.Cmd.Weight()
	}
	return len(first.Seg.Ops), weight, false
}
