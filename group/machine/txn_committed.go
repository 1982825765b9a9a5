package machine

import (
	"bytes"
	"slices"
	"sort"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// CommittedKeys is a kv.View of a shard as it will be once its committed intents are applied.
// It holds two parts of a large transaction in memory at most.
type CommittedKeys struct {
	view      *View
	rows      Reader
	shard     shard.ID
	stored    kv.View
	committed func(txn.ID) bool

	part, whole *txn.Record // the last one read, without and with its writes
	open        *writtenKey
}

// writtenKey is a key that committed intents hold. A large collection has several slices,
// whose elements ascend.
type writtenKey struct {
	key    kv.Key
	slices []heldOp
	fresh  bool           // the stored elements do not count
	starts map[int][]byte // the first subkey of each slice that was read
	at     int            // the slice in keys
	keys   *kv.Overlay
}

type heldOp struct {
	rec *txn.Record
	op  int
}

// CommittedKeys lays the intents that have committed over the Keyspace of a shard.
func (v *View) CommittedKeys(r Reader, s shard.ID, committed func(txn.ID) bool) *CommittedKeys {
	applied := func(id txn.ID) bool { return v.txns.MustApply(s, id, committed(id)) }
	return &CommittedKeys{view: v, rows: r, shard: s, stored: v.Keyspace(r, s), committed: applied}
}

// Locked returns the keys that the intents may write, each once and always in the same order.
func (c *CommittedKeys) Locked() (keys []kv.Key) {
	for _, rec := range c.view.txns.OfShard(c.shard) {
		if !c.committed(rec.ID) {
			continue
		}
		for i := range rec.Ops {
			for first := range c.view.txns.Holders(rec.Ops[i].Key) {
				if first == rec && rec.Ops[i].Exclusive() {
					keys = append(keys, rec.Ops[i].Key)
				}
				break
			}
		}
	}
	return keys
}

// Locks says whether the intents may write a key.
func (c *CommittedKeys) Locks(key kv.Key) bool {
	for rec, op := range c.view.txns.Holders(key) {
		return rec.Ops[op].Exclusive() && c.committed(rec.ID)
	}
	return false
}

func (c *CommittedKeys) write(h heldOp) *kv.Write {
	if h.rec.Part == 0 {
		return h.rec.Ops[h.op].Write
	}
	if c.part != h.rec {
		c.part, c.whole = h.rec, readPart(c.rows, c.view.shards[c.shard].birth, h.rec)
	}
	if h.op >= len(c.whole.Ops) { // the Reader has failed
		return nil
	}
	return c.whole.Ops[h.op].Write
}

// find returns nil for a key that is as it is stored.
func (c *CommittedKeys) find(db uint8, name []byte) *writtenKey {
	if c.view.txns.Empty() {
		return nil
	}
	key := kv.Key{DB: db, Name: string(name)}
	if c.open != nil && c.open.key == key {
		return c.open
	} else if !c.Locks(key) {
		return nil
	}
	k := &writtenKey{key: key, starts: map[int][]byte{}}
	for rec, op := range c.view.txns.Holders(key) {
		if !rec.IsHold() {
			k.slices = append(k.slices, heldOp{rec, op})
		}
	}
	first := c.write(k.slices[0])
	if first == nil {
		return nil
	}
	k.fresh, c.open = first.Value.ID == 0, k
	return k
}

// slice returns a view with the writes of one slice.
func (c *CommittedKeys) slice(k *writtenKey, i int) kv.View {
	if k.keys != nil && k.at == i {
		return k.keys
	}
	k.at, k.keys = i, kv.NewOverlay(c.stored)
	if held := c.write(k.slices[i]); held != nil {
		w := *held
		var old kv.Value
		if !k.fresh {
			old, _ = c.stored.Get(w.DB, w.Key)
		}
		w.Value.ID = old.ID // An earlier slice may have given the collection its ID.
		k.keys = overlayIntent(c.stored, old, w)
	}
	return k.keys
}

// start returns the first subkey that a slice is in charge of. That of the first is empty, and so
// is that behind the last.
func (c *CommittedKeys) start(k *writtenKey, i int) []byte {
	if i > 0 && i < len(k.slices) && k.starts[i] == nil {
		if w := c.write(k.slices[i]); w != nil && len(w.Elements) > 0 {
			k.starts[i] = slices.Clone(w.Elements[0].Sub)
		}
	}
	return k.starts[i]
}

// sliceOf returns the slice that is in charge of a subkey.
func (c *CommittedKeys) sliceOf(k *writtenKey, sub []byte) int {
	return sort.Search(len(k.slices)-1, func(i int) bool { return bytes.Compare(c.start(k, i+1), sub) > 0 })
}

// Get implements kv.View.
func (c *CommittedKeys) Get(db uint8, name []byte) (kv.Value, bool) {
	if k := c.find(db, name); k != nil {
		return c.slice(k, k.at).Get(db, name)
	}
	return c.stored.Get(db, name)
}

// Element implements kv.View.
func (c *CommittedKeys) Element(db uint8, name []byte, header kv.Value, sub []byte) ([]byte, bool) {
	if k := c.find(db, name); k != nil {
		return c.slice(k, c.sliceOf(k, sub)).Element(db, name, header, sub)
	}
	return c.stored.Element(db, name, header, sub)
}

// Elements implements kv.View.
func (c *CommittedKeys) Elements(db uint8, name []byte, header kv.Value, r kv.Range, fn func(sub, value []byte) bool) {
	k := c.find(db, name)
	if k == nil {
		c.stored.Elements(db, name, header, r, fn)
		return
	}
	first, last := c.sliceOf(k, r.From), len(k.slices)-1
	if len(r.To) > 0 {
		last = c.sliceOf(k, r.To)
	}
	for n, more := 0, true; more && n <= last-first; n++ {
		i, piece := first+n, r
		if r.Reverse {
			i = last - n
		}
		if i > first {
			piece.From = c.start(k, i)
		}
		if i < last {
			piece.To = c.start(k, i+1)
		}
		c.slice(k, i).Elements(db, name, header, piece, func(sub, value []byte) bool {
			more = fn(sub, value)
			return more
		})
	}
}
