package kv

import "shardkv/internal/shard"

// Part is what one shard has to do of a command.
type Part struct {
	Shard   shard.ID
	Command Command
	Index   []int // positions of its keys among Keys of the whole, ascending
}

// TextPartly is the reply of a write over several shards of which some are done
// and some are not.
const TextPartly = "TIMEOUT partly done: some keys were not reached in time"

// Shard returns the one shard that holds every key of c; ok is false if there
// are several. It allocates nothing, so it is asked before Split.
func (c Command) Shard(m shard.Map) (id shard.ID, ok bool) {
	keys, step := c.keyArgs()
	if len(keys) == 0 {
		return 0, true
	}
	id = m.Of(keys[0])
	for i := step; i < len(keys); i += step {
		if m.Of(keys[i]) != id {
			return 0, false
		}
	}
	return id, true
}

// Split cuts a command by the shards of its keys; parts stand in the order of
// their first key. Commands of one key are one part. Several parts may be
// executed and merged only if the command is Splittable.
func (c Command) Split(m shard.Map) []Part {
	if id, one := c.Shard(m); one {
		index := make([]int, len(c.Keys()))
		for i := range index {
			index[i] = i
		}
		return []Part{{id, c, index}}
	}
	var parts []Part
	keys, step := c.keyArgs()
	at := make(map[shard.ID]int)
	for i := 0; i < len(keys); i += step {
		id := m.Of(keys[i])
		n, known := at[id]
		if !known {
			n = len(parts)
			at[id] = n
			parts = append(parts, Part{Shard: id, Command: Command{Op: c.Op, DB: c.DB, NoTouch: c.NoTouch, Origin: c.Origin}})
		}
		p := &parts[n]
		p.Command.Args = append(p.Command.Args, keys[i:i+step]...)
		p.Index = append(p.Index, i/step)
	}
	return parts
}

// Merge makes one reply of the replies to the parts of c. A write of which one
// part is done and another not is a -TIMEOUT; so is one with a part in doubt.
func Merge(c Command, parts []Part, replies []Reply) Reply {
	if len(replies) == 1 {
		return replies[0]
	}
	var failed *Reply
	failures := 0
	for i := range replies {
		if replies[i].Kind != Error {
			continue
		}
		failures++
		if failed == nil || inDoubt(replies[i]) {
			failed = &replies[i]
		}
	}
	switch {
	case failed != nil && c.IsWrite() && failures < len(replies) && !inDoubt(*failed):
		return ErrorReply(TextPartly)
	case failed != nil:
		return *failed
	}
	return c.Op.Spec().merge(c, parts, replies)
}

func mergeSum(_ Command, _ []Part, replies []Reply) Reply {
	var sum int64
	for _, p := range replies {
		sum += p.Int
	}
	return IntReply(sum)
}

func mergeValues(c Command, parts []Part, replies []Reply) Reply {
	items := make([]Reply, len(c.Args))
	for i, part := range parts {
		for n, at := range part.Index {
			if n < len(replies[i].Items) {
				items[at] = replies[i].Items[n]
			}
		}
	}
	return Reply{Kind: Array, Items: items}
}

func inDoubt(p Reply) bool {
	const code = "TIMEOUT"
	return p.Kind == Error && len(p.Data) >= len(code) && string(p.Data[:len(code)]) == code
}
