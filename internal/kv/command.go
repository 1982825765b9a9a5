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
func (c Command) Name() string { return c.Op.spec().name }

// Version returns the cluster version from which the command may be sent to
// another node or logged.
func (c Command) Version() version.Cluster { return version.V1 }

// Splittable says whether the command may be executed shard by shard: see Split.
func (c Command) Splittable() bool { return c.Op.spec().keys == allKeys }

// ValuePerKey says whether the reply is an array with the value of each key, so
// that it can exceed MaxReply.
func (c Command) ValuePerKey() bool { return c.Op == OpMGet }

// IsWrite says whether the command can change data and so must go through the
// log. GETEX without options is a read.
func (c Command) IsWrite() bool {
	return c.Op.spec().write && (c.Op != OpGetEx || len(c.Args) > 1)
}

// Alone says whether the command returns a value that it may also change: it
// travels alone in its batch, so that the replies that the dedup table stores
// stay small.
func (c Command) Alone() bool {
	switch c.Op {
	case OpGetSet, OpGetDel:
		return true
	case OpGetEx:
		return len(c.Args) > 1
	case OpSet:
		if len(c.Args) > 2 {
			o, _ := parseOptions(c.Op, c.Args[2:])
			return o.get
		}
	}
	return false
}

// Keys returns the keys in the order in which the client named them.
func (c Command) Keys() [][]byte {
	switch c.Op.spec().keys {
	case allKeys:
		return c.Args
	case keyPairs:
		keys := make([][]byte, 0, len(c.Args)/2)
		for i := 0; i+1 < len(c.Args); i += 2 {
			keys = append(keys, c.Args[i])
		}
		return keys
	default:
		return c.Args[:min(1, len(c.Args))]
	}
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
	n := c.Size()
	switch c.Op {
	case OpSetRange:
		offset, _ := strconv.Atoi(string(c.Args[1])) // any, if nothing is written
		return n + min(max(offset, rewritten), MaxValue)
	case OpAppend, OpGetEx, OpExpire, OpPExpire, OpExpireAt, OpPExpireAt, OpPersist:
		return n + rewritten
	}
	return n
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
