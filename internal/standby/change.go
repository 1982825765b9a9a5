package standby

import (
	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// Change replaces the state of a shard if that has the Term, and empties some databases with it.
type Change struct {
	Term  uint64
	Next  State
	Empty kv.DBSet // kv.FunctionDB stands for the libraries and the records of ONCE
}

// Command returns the logged write. It is answered as a kv.FlushCommand is, or with kv.TextStaleTerm.
func (c Change) Command() kv.Command {
	arg := wire.AppendUvarints(c.Next.Append(wire.AppendUvarints(nil, c.Term)), c.Empty[:]...)
	return kv.Command{Op: kv.OpSetRole, Args: [][]byte{arg}}
}

// ReadChange undoes Command. A change must raise the term, and may empty only a shard that applies points.
func ReadChange(cmd kv.Command) (c Change, ok bool) {
	r := wire.NewReader(cmd.Args[0])
	c.Term = r.Uvarint()
	c.Next = ReadState(r)
	c.Empty = kv.DBSet{r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint()}
	return c, r.Close() == nil && c.Next.Term > c.Term && (c.Empty == kv.DBSet{} || c.Next.follows())
}
