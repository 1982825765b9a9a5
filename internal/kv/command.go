package kv

import (
	"encoding/binary"
	"slices"
	"strconv"

	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// Limits of a command.
const (
	MaxKey     = 32 << 10  // bytes of a key
	MaxValue   = 1_000_000 // bytes of a value
	MaxKeys    = 1024      // keys of one command
	MaxCommand = 4 << 20   // bytes of all arguments together
	MaxArgs    = 2 * MaxKeys
	MaxReply   = 6 << 20 // bytes of values in one reply (MGET), so that it fits a message between nodes
)

// Command is one command on data. What Parse or ReadCommand returned is never
// changed; its arguments alias the input of those.
type Command struct {
	Op   Op
	Args [][]byte // as the client sent them, without the name
}

// Name returns the name in lower case, "" for no command.
func (c Command) Name() string { return c.Op.spec().Name }

// Version returns the cluster version from which the command may be sent to
// another node or logged.
func (c Command) Version() version.Cluster { return c.Op.spec().Version }

// Splittable says whether the command may be executed shard by shard: see Split.
func (c Command) Splittable() bool { return c.Op.spec().merge != nil }

// ValuePerKey says whether the reply is an array with the value of each key, so
// that it can exceed MaxReply.
func (c Command) ValuePerKey() bool { return c.Op.spec().Flags.Has(FlagValuePerKey) }

// IsWrite says whether the command can change data and so must go through the
// log. GETEX without options is a read.
func (c Command) IsWrite() bool {
	s := c.Op.spec()
	return s.Flags.Has(FlagWrite) && (s.reads == nil || !s.reads(c))
}

// Grows says whether the command may add data, so that a short disk refuses it.
func (c Command) Grows() bool { return c.Op.spec().Flags.Has(FlagDenyOOM) }

// Alone says whether the command returns a value that it may also change: it
// travels alone in its batch, so that the replies that the dedup table stores
// stay small.
func (c Command) Alone() bool {
	alone := c.Op.spec().alone
	return alone != nil && alone(c)
}

// Keys returns the keys in the order in which the client named them.
func (c Command) Keys() [][]byte {
	first, end, step := c.keyRange()
	if step == 1 {
		return c.Args[first:end]
	}
	keys := make([][]byte, 0, len(c.Args)/step)
	for i := first; i < end; i += step {
		keys = append(keys, c.Args[i])
	}
	return keys
}

// Size returns the bytes that Append adds, or a few more for each argument.
func (c Command) Size() int {
	n := 1 + 2
	for _, a := range c.Args {
		n += len(a) + 4
	}
	return n
}

// rewritten is what a command weighs that writes a value again of which it does not tell the
// size. Where values are of 1 MB, an entry of the log still writes no more than 64 of them.
const rewritten = 16 << 10

// Weight is Size and what the command writes beside its arguments, more or less, in bytes.
func (c Command) Weight() int {
	if weight := c.Op.spec().weight; weight != nil {
		return c.Size() + weight(c)
	}
	return c.Size()
}

func rewrites(Command) int { return rewritten }

// padsTo weighs a command that extends a value to the offset behind its key, of
// which perByte units make a byte.
func padsTo(perByte int) func(Command) int {
	return func(c Command) int {
		offset, _ := strconv.Atoi(string(c.Args[1])) // any, if nothing is written
		return min(max(offset/perByte, rewritten), MaxValue)
	}
}

// Append appends the encoding of c. The version byte is that of the message
// that carries it.
func (c Command) Append(b []byte) []byte {
	b = append(b, byte(c.Op))
	b = binary.AppendUvarint(b, uint64(len(c.Args)))
	for _, a := range c.Args {
		b = wire.AppendBytes(b, a)
	}
	return b
}

// ReadCommand reads what Append wrote. It fails on an op, option or number that
// Parse would refuse: only a newer release can have sent that, and to answer it
// with an error would make this replica differ from those that execute it.
//
// args is memory for the arguments of many commands: it is appended to and returned,
// and the command has its part of it.
func ReadCommand(args [][]byte, r *wire.Reader) (Command, [][]byte) {
	op := Op(r.Byte())
	n := r.Count(1)
	if r.Err() == nil && !op.spec().fits(n) {
		r.Fail("command %d with %d arguments", op, n)
	}
	if r.Err() != nil {
		return Command{}, args
	}
	first := len(args)
	args = slices.Grow(args, n)
	for range n {
		args = append(args, r.Bytes())
	}
	if r.Err() != nil {
		return Command{}, args
	}
	c := Command{op, args[first:len(args):len(args)]}
	if c.check() != "" {
		r.Fail("command %s with an unknown option or argument", c.Name())
		return Command{}, args
	}
	return c, args
}
