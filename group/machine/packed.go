package machine

import (
	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// These limits decide which rows an entry writes, so they are part of the log's format.
const (
	// To write packedBytes again costs about as much as to write a header and one element row.
	packedBytes = 512

	// Up to maxPackedBytes each change costs more. That pays only for a collection of at least
	// manyElements, and only during its first fewWrites.
	maxPackedBytes = 2 * packedBytes
	manyElements   = 6
	fewWrites      = 16
)

// packingLimit returns how large the kv.Packed rows of a collection may be.
func packingLimit(v kv.Value) int64 {
	if v.Len >= manyElements && v.Revision <= fewWrites {
		return maxPackedBytes
	}
	return packedBytes
}

// pack returns the rows of a new or packed collection after some changes, or nil if they must be
// stored one by one. The result is valid until the next call.
func (m *Machine) pack(v kv.Value, changes []kv.Element) kv.Packed {
	limit := packingLimit(v)
	if m.version < version.PackedCollections || v.Bytes > limit || v.Type == kv.Stream || v.Type == kv.Paged {
		return nil
	}
	if m.arena.packed == nil {
		m.arena.packed = make([]byte, maxPackedBytes)
	}
	return v.Packed.Merge(changes, m.arena.packed[:0:limit])
}

// unpack stores packed rows one by one, under the prefix of their collection.
func (m *Machine) unpack(tx Tx, prefix []byte, rows kv.Packed) {
	rows.Scan(kv.Range{}, func(sub, value []byte) bool {
		m.writeElement(tx, prefix, kv.Element{Sub: sub, Value: value})
		return true
	})
}

// overlayIntent returns the stored keys with the write of an intent on top. old is what its key holds.
func overlayIntent(stored kv.View, old kv.Value, w kv.Write) *kv.Overlay {
	w.Value.Packed = old.Packed // The log does not have them.
	keys := kv.NewOverlay(stored)
	keys.Apply([]kv.Write{w})
	return keys
}
