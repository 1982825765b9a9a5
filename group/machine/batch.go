package machine

import (
	"encoding/binary"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/wire"
)

const (
	batchVersion      = 1
	batchReplyVersion = 2
	stepVersion       = 't' // a batch with a Step, since cluster version 2
	wideVersion       = 'w' // a Wide batch, since cluster version 4
	wideStepVersion   = 'c' // a batch with a Step and Commands, since cluster version 6
)

// MaxBatch is the largest number of commands in a batch.
const MaxBatch = 1024

// Batch is what one lane sends to one shard at a time: executed in order, in one
// entry, or not at all. From cluster version 3 on its last commands may be answered
// with kv.DeferredReply and kv.SkippedReply instead.
//
// A Wide batch may read and write keys of any shard, and Shard only holds its dedup record. All its
// commands are executed, or it is refused as Locked.
type Batch struct {
	Lane     shard.Lane
	Seq      uint64 // from 1, per lane and shard; a retry has the number of its first attempt
	Shard    shard.ID
	Stamp    int64 // the group's log time as its node knew it at the first attempt, ms
	InDoubt  bool  // an earlier attempt may have been executed
	Wide     bool  // since cluster version 4
	Commands []kv.Command
	Step     *txn.Step // see StepBatch
}

// Append appends the encoding of b.
func (b Batch) Append(p []byte) []byte {
	if b.Step != nil && b.Wide {
		p = b.Step.Append(wire.AppendBool(append(p, wideStepVersion), b.InDoubt))
		return appendCommands(p, b.Commands)
	}
	if b.Step != nil {
		return b.Step.Append(wire.AppendBool(append(p, stepVersion), b.InDoubt))
	}
	if b.Wide {
		p = append(p, wideVersion)
	} else {
		p = append(p, batchVersion)
	}
	p = binary.BigEndian.AppendUint64(p, b.Lane.Origin)
	p = binary.AppendUvarint(p, uint64(b.Lane.Num))
	p = binary.AppendUvarint(p, b.Seq)
	p = binary.AppendUvarint(p, uint64(b.Shard))
	p = binary.AppendVarint(p, b.Stamp)
	p = wire.AppendBool(p, b.InDoubt)
	return appendCommands(p, b.Commands)
}

func appendCommands(p []byte, cmds []kv.Command) []byte {
	p = binary.AppendUvarint(p, uint64(len(cmds)))
	for _, c := range cmds {
		p = c.Append(p)
	}
	return p
}

// Size returns the bytes that Append adds, or a few more.
func (b Batch) Size() int {
	n := 48
	if b.Step != nil {
		n = b.Step.Size()
	}
	for _, c := range b.Commands {
		n += c.Size()
	}
	return n
}

// ReadBatch reads what Append wrote; commands alias the input.
func ReadBatch(r *wire.Reader) Batch { return new(arena).readBatch(r, kv.ReadCommand) }

func readBatchHead(r *wire.Reader) (b Batch, commands int) {
	v := r.Byte()
	if v == wideStepVersion {
		return readWideStep(r)
	}
	if v == stepVersion {
		inDoubt := r.Bool()
		return StepBatch(new(txn.ReadStep(r)), inDoubt), 0
	} else if v != batchVersion && v != wideVersion {
		r.Fail("batch has format version %d, this program knows %d", v, batchVersion)
	}
	b = Batch{
		Lane:    readLane(r),
		Seq:     r.Uvarint(),
		Shard:   shard.ReadID(r),
		Stamp:   r.Varint(),
		InDoubt: r.Bool(),
		Wide:    v == wideVersion,
	}
	return b, readCount(r, 2, MaxBatch)
}

func readWideStep(r *wire.Reader) (b Batch, commands int) {
	inDoubt := r.Bool()
	b = StepBatch(new(txn.ReadStep(r)), inDoubt)
	b.Wide = true
	commands = readCount(r, 2, MaxBatch-1) // the verdict is one more reply
	if commands == 0 || !b.Step.Validates() || b.Step.Part > 0 {
		r.Fail("step of kind %d with %d commands", b.Step.Kind, commands)
	}
	return b, commands
}

func readLane(r *wire.Reader) shard.Lane {
	l := shard.Lane{Origin: r.Uint64()}
	num := r.Uvarint()
	if num > 1<<32-1 {
		r.Fail("lane number %d", num)
	}
	l.Num = uint32(num)
	return l
}

// Code says whether a batch or a read was executed, or why not. Everything but
// OK means that this attempt had no effect and never will.
type Code uint8

const (
	OK          Code = iota // executed now or before; Replies holds one reply per command
	WrongGroup              // this group does not own the shard by the config it has taken
	Moving                  // it owns the shard but does not hold the data yet
	Fenced                  // the lane has gone on: a later batch of it was executed
	Expired                 // the stamp is below the horizon: too old to tell whether it ran before
	Misrouted               // a key of the batch lies in another shard, or the shard does not exist
	Unsupported             // a command needs a cluster version that the group's log has not reached yet
	Throttled               // the shard's writers have outrun its live move, a write barrier is raised, or a large step or a write to a reserved key must wait; since version 2
	Locked                  // a transaction holds one of the keys, or a wide batch cannot run whole; final for this batch number; since version 2
	Unconfirmed             // only of a walk: the shard waits for its confirmation; since version 9
	codes
)

var codeNames = [...]string{"ok", "wrong-group", "moving", "fenced", "expired", "misrouted", "unsupported", "throttled", "locked", "unconfirmed"}

// Known says whether this release has the code.
func (c Code) Known() bool { return c < codes }

func (c Code) String() string {
	if int(c) < len(codeNames) {
		return codeNames[c]
	}
	return "unknown"
}

// BatchReply is the answer to a Batch.
type BatchReply struct {
	Code    Code
	Replies []kv.Reply // one per command if Code is OK, else none
	Clock   int64      // log time of the group when it answered, ms
	Ask     shard.GID  // WrongGroup, Moving: whom to ask instead; see View.Ask
}

// Append appends the encoding of p.
func (p BatchReply) Append(b []byte) []byte {
	b = append(b, batchReplyVersion, byte(p.Code))
	b = binary.AppendVarint(b, p.Clock)
	b = binary.AppendUvarint(b, uint64(p.Ask))
	return appendReplies(b, p.Replies)
}

// ReadBatchReply reads what Append wrote; replies alias the input.
func ReadBatchReply(r *wire.Reader) BatchReply {
	r.Version(batchReplyVersion, "batch reply")
	p := BatchReply{Code: Code(r.Byte()), Clock: r.Varint(), Ask: shard.ReadGID(r)}
	if !p.Code.Known() {
		r.Fail("batch reply of code %d", p.Code)
	}
	p.Replies = readReplies(r)
	return p
}

func appendReplies(b []byte, replies []kv.Reply) []byte {
	b = binary.AppendUvarint(b, uint64(len(replies)))
	for _, reply := range replies {
		b = reply.Append(b)
	}
	return b
}

func readReplies(r *wire.Reader) []kv.Reply {
	n := readCount(r, 1, MaxBatch)
	if n == 0 {
		return nil
	}
	replies := make([]kv.Reply, 0, n)
	for range n {
		replies = append(replies, kv.ReadReply(r))
	}
	return replies
}
