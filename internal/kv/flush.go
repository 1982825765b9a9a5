package kv

import (
	"encoding/binary"

	"shardkv/internal/version"
)

// The ops of FlushCommand.
const (
	OpFlushDB  Op = 243
	OpFlushAll Op = 244
)

// The replies to a FlushCommand. After any but the first, no key has changed and it is sent again.
const (
	FlushDone   = iota
	FlushLocked // a transaction holds one of the keys
	FlushBehind // it has deleted rows of earlier flushes or idempotency records, of which there are too many
	// FlushParts is FlushLocked for transactions in parts, from cluster version 4 on. The number of
	// their records is added to it, so the reply changes while they make progress.
	FlushParts

	// FlushOvertaken refuses a guarded flush, since another one has come between.
	FlushOvertaken = -1
)

// FlushCommand returns the command that empties one database, or all, in the shard that it is
// sent to. It has no keys, and only a log can execute it.
func FlushCommand(db uint8, all bool) Command {
	if all {
		return Command{Op: OpFlushAll}
	}
	return Command{Op: OpFlushDB, DB: db}
}

// GuardedFlush returns a FlushCommand that does nothing if one of its databases was flushed after
// the shard's first so many flushes. So a late copy cannot follow a client's next flush.
// Its reply is an array of the answer and the shard's number of flushes. It needs cluster version 5.
func GuardedFlush(c Command, flushes uint64) Command {
	c.Args = [][]byte{binary.BigEndian.AppendUint64(nil, flushes)}
	return c
}

// FlushGuard returns the number that GuardedFlush was given, if it made the command.
func (c Command) FlushGuard() (flushes uint64, ok bool) {
	if !c.Op.IsFlush() || len(c.Args) != 1 || len(c.Args[0]) != 8 {
		return 0, false
	}
	return binary.BigEndian.Uint64(c.Args[0]), true
}

func checkFlush(c Command) string {
	if _, guarded := c.FlushGuard(); !guarded && len(c.Args) > 0 {
		return TextSyntax
	}
	return ""
}

// IsFlush says whether the op is that of a FlushCommand.
func (o Op) IsFlush() bool { return o == OpFlushDB || o == OpFlushAll }

// flushSpec has no name that clients could use.
func flushSpec(op Op, name string) Spec {
	refuse := func(call) Reply { return ErrorReply("ERR " + name + " cannot run outside the log") }
	return Spec{
		Op: op, Version: version.V3, Name: name, Arity: -1, Flags: FlagWrite,
		exec: read(refuse), check: checkFlush, Alone: Command.IsWrite, Weight: WeighRewrite,
	}
}
