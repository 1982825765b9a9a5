package lanes

import (
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wave"
)

// RunSpanning executes one round of a read over several groups, and fills in a reply for each part.
// That is kv.SkippedReply if a key has changed since its mark, and is otherwise HandedBack if only a
// transaction can go on.
func (c *Conn) RunSpanning(read *wave.SpanningRead, replies []kv.Reply) kv.Lookups {
	read.TakeMarks(func(gid shard.GID) wave.Mark { return c.set.readOutbox(gid).leader.newestMark() })
	r := c.newReadRound(len(read.Parts))
	lookups := new(kv.Lookups)
	for i := range read.Parts {
		o := &r.ops[i]
		o.cmd = read.Parts[i].Command
		r.link(o, read.Parts[i].Shard, true, false)
		o.seg.read.since = read.Marks[i]
		o.seg.read.lookups = lookups
	}
	c.complete(r, replies, false)
	return *lookups
}

// marked says whether the segment is a part of a wave.SpanningRead.
func (s *segment) marked() bool { return s.read.since != wave.Mark{} }
