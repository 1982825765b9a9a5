package kv

import (
	"bytes"
	"slices"

	"shardkv/internal/version"
)

// Upkeep is the work on a collection that no client waits for and none can see: it deletes
// discarded rows, builds the index of ranks and divides a string into pages. It is a logged command,
// which a node repeats until nothing is left. So it obeys locks, moves and barriers as any other write.

// OpUpkeep is the op of UpkeepCommand.
const OpUpkeep Op = 40

// The replies to an UpkeepCommand.
const (
	UpkeepDone = iota
	UpkeepMore
	UpkeepBusy // it met a lock and came as a transaction, where it would abort a WATCH
)

// A step ends once it has cost so much, as a Budget counts. These are part of the log's format.
const (
	upkeepRead  = 1 << 20
	upkeepWrite = 512 << 10
)

// Upkeep is what a type of collection contributes to that. All of it is optional.
type Upkeep struct {
	// Unindexed says whether a collection without an index should have one.
	Unindexed func(header Value) bool
	// Index builds a small part of the index, and says whether more is left.
	Index func(c *Collection) bool

	// Stale says whether a row belongs to a discarded one, and Purge deletes those that do.
	Stale func(c *Collection, sub, value []byte) bool
	Purge func(c *Collection, sub, value []byte)
}

var upkeepOf [typeEnd]Upkeep

// RegisterUpkeep sets that of a type, during initialization.
func RegisterUpkeep(t Type, u Upkeep) { upkeepOf[t] = u }

// NeedsUpkeep says whether an UpkeepCommand has something to do.
func (v Value) NeedsUpkeep() bool { return v.Layout.Unfinished() || v.needsIndex() }

func (v Value) needsIndex() bool {
	if len(v.Index()) > 0 {
		return v.Layout.Partial
	}
	unindexed := upkeepOf[v.Type].Unindexed
	return unindexed != nil && unindexed(v)
}

// UpkeepCommand returns one step of the upkeep of a key.
func UpkeepCommand(key Key) Command {
	return Command{Op: OpUpkeep, DB: key.DB, Args: [][]byte{[]byte(key.Name)}}
}

// upkeepSpec has no name that clients could use.
var upkeepSpec = Spec{Op: OpUpkeep, Version: version.V3, Name: "upkeep", Arity: 2, Flags: FlagWrite, Keys: OneKey, Run: (*Stage).upkeep, Weight: WeighCopy}

func (s *Stage) upkeep() Reply {
	c := s.OpenAny(s.DB, s.Args[0])
	switch {
	case c.isLongRow() && s.inLog && s.Version >= version.SmallPages:
		c.divideIntoPages()
		return IntReply(UpkeepDone)
	case !c.NeedsUpkeep():
		return IntReply(UpkeepDone)
	case !s.inLog:
		return IntReply(UpkeepBusy)
	case c.needsIndex() && upkeepOf[c.Type].Index != nil:
		for upkeepOf[c.Type].Index(c) && s.mayGoOn() {
		}
	case c.HasDiscarded():
		c.purgeNext()
	default:
		return s.Fail(TextTorn)
	}
	return IntReply(UpkeepMore)
}

func (s *Stage) mayGoOn() bool {
	used := s.cost()
	return used.read < upkeepRead && used.write < upkeepWrite && !s.Failed()
}

// purgeNext deletes the first rows of the first discarded range, and shortens it.
func (c *Collection) purgeNext() {
	ranges := slices.Clone(c.discarded())
	done, moved := ranges[0], 0
	c.scanStored(shadows(done), func(stored, value []byte) bool { // those have to be moved, which also has a bound
		if moved += len(stored) + len(value) + 2*writeCost; moved >= upkeepWrite/2 {
			done = done.Clip(nil, Range{}.After(stored[1:]).From)
		}
		return moved < upkeepWrite/2
	})
	c.scanStored(done, func(sub, value []byte) bool {
		c.Purge(sub, value)
		more := c.Stage.mayGoOn()
		if !more {
			done = done.Clip(nil, Range{}.After(sub).From)
		}
		return more
	})
	c.unshadow(done)
	if ranges[0].From = done.To; bytes.Equal(done.To, ranges[0].To) {
		ranges = ranges[1:]
	}
	c.setDiscarded(ranges)
}
