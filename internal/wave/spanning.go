package wave

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/kv/generic"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// Mark is a position in a replica's history of writes. Every answer to reads has one.
type Mark = txn.Position

// NoMark stands for the mark of a group that has not answered yet. No history contains it.
var NoMark = Mark{Writes: 1}

// MaxKeys is the most keys in a SpanningRead.
const MaxKeys = 5000

// Fits says whether a command may be part of a SpanningRead: it only reads, and names all its keys.
func Fits(cmd kv.Command) bool {
	_, unnamedKeys := generic.AsPatternSort(cmd)
	return !cmd.IsWrite() && !unnamedKeys && cmd.Oversized() == "" && !cmd.ManyRows() && len(cmd.Keys()) > 0
}

// SpanningRead is commands that are divided among the groups of their keys. A leader answers a part
// only if its keys are unlocked, and unchanged since the part's mark.
type SpanningRead struct {
	Parts  []kv.Part
	Groups []shard.GID // of each part
	Marks  []Mark      // of each part; see TakeMarks

	commands []kv.Command
	ends     []int // for each command, the index behind its last part
}

// Divide returns false unless the commands need several groups, and each part only one.
func Divide(cmds []kv.Command, where shard.Map, serving func(shard.ID) shard.GID) (SpanningRead, bool) {
	const usualParts = 4
	r := SpanningRead{commands: cmds, ends: make([]int, 0, len(cmds))}
	r.Parts = make([]kv.Part, 0, len(cmds)+usualParts)
	r.Groups = make([]shard.GID, 0, cap(r.Parts))
	groups := make([]shard.GID, 0, 32)
	keys := 0
	for _, cmd := range cmds {
		keys += len(cmd.Keys())
		if keys > MaxKeys || !Fits(cmd) {
			return r, false
		}
		groups = groups[:0]
		for _, key := range cmd.Keys() {
			groups = append(groups, serving(where.Of(key)))
		}
		switch {
		case !differ(groups):
			r.Parts = append(r.Parts, kv.Part{Shard: where.Of(cmd.Keys()[0]), Command: cmd})
			r.Groups = append(r.Groups, groups[0])
		case cmd.Splittable():
			r.split(cmd, groups, where)
		default:
			return r, false
		}
		r.ends = append(r.ends, len(r.Parts))
	}
	return r, differ(r.Groups)
}

func differ(groups []shard.GID) bool {
	return slices.ContainsFunc(groups, func(gid shard.GID) bool { return gid != groups[0] })
}

// split adds a part for each group of a command whose arguments are all keys.
func (r *SpanningRead) split(cmd kv.Command, groups []shard.GID, where shard.Map) {
	firstPart := len(r.Parts)
	args := make([][]byte, 0, len(groups))
	index := make([]int, 0, len(groups))
	for first, gid := range groups {
		if slices.Contains(r.Groups[firstPart:], gid) {
			continue
		}
		from := len(args)
		for i := first; i < len(groups); i++ {
			if groups[i] == gid {
				args = append(args, cmd.Args[i])
				index = append(index, i)
			}
		}
		part := kv.Part{Shard: where.Of(args[from]), Command: cmd, Index: index[from:]}
		part.Command.Args = slices.Clip(args[from:])
		r.Parts = append(r.Parts, part)
		r.Groups = append(r.Groups, gid)
	}
}

// TakeMarks begins a round. No part may be sent before it returns, since the read takes effect
// between the last mark and the first answer.
func (r *SpanningRead) TakeMarks(newest func(shard.GID) Mark) {
	r.Marks = make([]Mark, len(r.Groups))
	for i, gid := range r.Groups {
		r.Marks[i] = newest(gid)
	}
}

// Merge makes the replies to the commands from those to all parts of one round.
func (r *SpanningRead) Merge(replies, ofParts []kv.Reply) {
	from := 0
	for i, end := range r.ends {
		replies[i] = kv.Merge(r.commands[i], r.Parts[from:end], ofParts[from:end])
		from = end
	}
}
