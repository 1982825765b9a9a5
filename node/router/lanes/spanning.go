package lanes

import (
	"shardkv/internal/kv"
	"shardkv/internal/wave"
	"shardkv/node/router/segment"
)

// RunSpanning executes one round of a read over several groups, and fills in a reply for each part.
// That is kv.SkippedReply if a key has changed since its mark, and is otherwise HandedBack if only a
// transaction can go on.
func (c *Conn) RunSpanning(read *wave.SpanningRead, replies []kv.Reply) kv.Lookups {
	read.TakeMarks(c.set.reads.NewestMark)
	r := c.newReadRound()
	r.allocate(len(read.Parts))
	lookups := new(kv.Lookups)
	for i := range read.Parts {
		o := &r.ops[i]
		o.Cmd = read.Parts[i].Command
		r.link(o, read.Parts[i].Shard, true, segment.ReadState{Since: read.Marks[i], Lookups: lookups})
	}
	c.complete(r, replies, false)
	return *lookups
}
