// Package payload implements DUMP and RESTORE, over the format of package rdb.
package payload

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/rdb"
	"shardkv/internal/version"
)

// Commands are DUMP and RESTORE.
var Commands = []kv.Spec{
	{Op: 91, Version: version.V4, Name: "dump", Arity: 2, Flags: kv.FlagReadOnly, Keys: kv.OneKey, Run: dump,
		Doc: kv.Doc{Group: "generic", Since: "2.6.0", Syntax: "key", Summary: "Serializes a value in Redis's format."}},
	{Op: kv.OpRestore, Version: version.V4, Name: "restore", Arity: -4, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.OneKey,
		Translate: translate, Run: restore, ExpiresAt: absoluteExpiry,
		Doc: kv.Doc{Group: "generic", Since: "2.6.0", Syntax: "key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds | FREQ n]",
			Summary: "Creates a key from the DUMP of shardkv, Redis or Valkey. IDLETIME and FREQ have no effect."}},
}

// maxOrdered is the length up to which a hash or a set is dumped in insertion order. Redis keeps
// that order only in far shorter ones.
const maxOrdered = 4096

func dump(s *kv.Stage) kv.Reply {
	c := s.OpenAny(s.DB, s.Args[0])
	switch {
	case !c.Exists():
		return kv.Reply{}
	case c.IsString():
		s.Hold(int(c.StringSize()))
		if s.Failed() {
			return kv.Reply{}
		}
		return kv.BulkReply(rdb.EncodePieces(int(c.StringSize()), pieces(c)))
	case c.Type == kv.Hash && c.Len <= maxOrdered:
		return kv.BulkReply(rdb.Encode(c.Type, sortedByPart(heldItems(c), 2)))
	case c.Type == kv.Set && c.Len <= maxOrdered:
		return kv.BulkReply(rdb.Encode(c.Type, sortedByPart(heldItems(c), 1)))
	}
	return kv.BulkReply(rdb.Encode(c.Type, heldItems(c)))
}

// pieces reads a string, so that a long one is not in memory a second time beside its payload.
func pieces(c *kv.Collection) iter.Seq[[]byte] {
	const size = 1 << 20
	return func(yield func([]byte) bool) {
		for at := int64(0); at < c.StringSize() && !c.Stage.Failed(); at += size {
			if !yield(c.ReadAt(at, at+size)) {
				return
			}
		}
	}
}

// heldItems counts the items towards the limits of a reply, once however often they are read.
func heldItems(c *kv.Collection) iter.Seq[[][]byte] {
	counted := false
	return func(yield func([][]byte) bool) {
		c.Items(func(item [][]byte) bool {
			if !counted {
				c.Stage.Hold(itemBytes(item))
			}
			return yield(item)
		})
		counted = true
	}
}

func itemBytes(item [][]byte) (n int) {
	for _, part := range item {
		n += 1 + len(part)
	}
	return n
}

// sortedByPart orders items by a part that is a decimal number.
func sortedByPart(items iter.Seq[[][]byte], part int) iter.Seq[[][]byte] {
	var all [][][]byte
	for item := range items {
		kept := make([][]byte, len(item))
		for i := range item {
			kept[i] = bytes.Clone(item[i])
		}
		all = append(all, kept)
	}
	slices.SortFunc(all, func(a, b [][]byte) int {
		return cmp.Or(len(a[part])-len(b[part]), bytes.Compare(a[part], b[part]))
	})
	return slices.Values(all)
}
