package txn

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// Level says how much of a key a transaction has seen.
type Level uint8

const (
	Blind     Level = iota // nothing
	Existence              // whether it exists
	Content                // its value, or its header, which changes with every element
)

// Digest identifies a value.
type Digest [16]byte

func digestOf(v kv.Value) Digest {
	sum := sha256.Sum256(v.Append(slices.Grow(make([]byte, 0, 128), v.Size()))) // a header stays on the stack
	return Digest(sum[:])
}

// opOverhead is what a key counts toward MaxBytes beside its name and its write.
const opOverhead = 96

// Op is what a transaction expects of one key, and what it does to it.
type Op struct {
	Key kv.Key

	Level   Level
	Exists  bool   // from Existence on
	Digest  Digest // at Content, if the key exists
	Watched bool   // the key's watch row must have Token
	Token   Token
	Until   int64 // the earliest expiry of the fields that it has named, watched or copied; 0 = none

	Write *kv.Write
	Watch Token // if set, it goes into the key's watch row after the write
}

// Shard returns the shard of the key.
func (o *Op) Shard(m shard.Map) shard.ID { return m.Of([]byte(o.Key.Name)) }

// Exclusive says whether the op changes something, and so shares its lock with nobody.
func (o *Op) Exclusive() bool { return o.Write != nil || o.Watch != Token{} }

func (o *Op) matters() bool { return o.Level > Blind || o.Watched || o.Exclusive() }

// Holds says whether a key is as the transaction saw it.
func (o *Op) Holds(s State) bool {
	switch {
	case o.Watched && o.Token != s.Token:
		return false
	case o.Level >= Existence && o.Exists != s.Exists:
		return false
	}
	return o.Level < Content || !s.Exists || o.Digest == digestOf(s.Value)
}

// Outdated says whether a field that the transaction has found is expired at a log time.
func (o *Op) Outdated(now int64) bool { return o.Until != 0 && o.Until <= now }

// withUntil is a bit in the encoding of Op.Watched, since cluster version 4.
const withUntil = 2

func sizeOf(ops []Op) (n int) {
	for i := range ops {
		if n += opOverhead; ops[i].Write != nil {
			n += ops[i].Write.Size()
		} else {
			n += len(ops[i].Key.Name)
		}
	}
	return n
}

func appendOps(b []byte, ops []Op) []byte {
	b = binary.AppendUvarint(b, uint64(len(ops)))
	for i := range ops {
		o := &ops[i]
		if b = wire.AppendBool(b, o.Write != nil); o.Write != nil {
			b = o.Write.Append(b)
		} else {
			b = wire.AppendString(append(b, o.Key.DB), o.Key.Name)
		}
		if b = wire.AppendBool(append(b, byte(o.Level)), o.Exists); o.Level == Content {
			b = append(b, o.Digest[:]...)
		}
		b = wire.AppendBool(b, o.Watched)
		if o.Until != 0 {
			b[len(b)-1] |= withUntil
			b = binary.AppendUvarint(b, uint64(o.Until))
		}
		b = o.Watch.Append(o.Token.Append(b))
	}
	return b
}

func readOps(r *wire.Reader) []Op {
	ops := make([]Op, r.Count(12))
	for i := range ops {
		o := &ops[i]
		if r.Bool() {
			o.Write = new(kv.ReadWrite(r))
			o.Key = kv.Key{DB: o.Write.DB, Name: string(o.Write.Key)}
		} else {
			o.Key = kv.Key{DB: r.Byte(), Name: r.String()}
		}
		if len(o.Key.Name) > kv.MaxKey {
			r.Fail("key of %d bytes", len(o.Key.Name))
		}
		if o.Level, o.Exists = Level(r.Int(int(Content))), r.Bool(); o.Level == Content {
			copy(o.Digest[:], r.Take(len(o.Digest)))
		}
		flags := r.Int(withUntil | 1)
		if flags&withUntil != 0 {
			o.Until = int64(r.Uvarint())
		}
		o.Watched, o.Token, o.Watch = flags&1 != 0, ReadToken(r), ReadToken(r)
	}
	return ops
}
