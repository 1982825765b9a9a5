package lanes

import (
	"shardkv/internal/kv"
	"shardkv/internal/wave"
	"shardkv/node/router/segment"
)

// RunSpanning executes one round of a read over several groups, and fills in a reply for each part.
// That is kv.SkippedReply if a key has changed since its mark, and is otherwise HandedBack if only a
// transaction can go on. It returns the lookups of each part.
func (c *Conn) RunSpanning(read *wave.SpanningRead, replies []kv.Reply) []kv.Lookups {
	read.TakeMarks(c.set.reads.NewestMark)
	r := c.newReadRound()
	r.allocate(len(read.Parts))
	lookups := make([]kv.Lookups, len(read.Parts))
	for i := range read.Parts {
		o := &r.ops[i]
		o.Cmd = read.Parts[i].Command
		o.Shard = read.Parts[i].Shard
		r.link(o, o.Shard, true, segment.ReadState{Since: read.Marks[i], Lookups: &lookups[i]})
	}
	c.complete(r, replies, false)
	return lookups
}
