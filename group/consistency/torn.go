package consistency

import (
	"context"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// TornKeys calls found for each key of a served shard whose header disagrees with its rows.
// The findings count only if it returns nil and the rows were read without a fault.
func TornKeys(ctx context.Context, view *machine.View, rows machine.Reader, s shard.ID, found func(kv.Key, kv.Type)) error {
	if view.Accepts(s) != machine.OK {
		return nil
	}
	var keys kv.View = cancelable{view.Keyspace(rows, s), ctx}
	view.KeysFrom(rows, s, nil, func(db uint8, name []byte, header kv.Value) bool {
		if !kv.Expired(header, view.Clock()) && kv.IsTorn(keys, db, name, header) {
			key := kv.Key{DB: db, Name: string(name)}
			if !writtenInParts(view, key) {
				found(key, header.Type)
			}
		}
		return ctx.Err() == nil
	})
	return ctx.Err()
}

// writtenInParts says whether a transaction has further slices of a key to write.
func writtenInParts(view *machine.View, key kv.Key) bool {
	for rec, op := range view.Transactions().Holders(key) {
		if rec.Part > 0 && rec.Ops[op].Exclusive() {
			return true
		}
	}
	return false
}

// cancelable ends scans with a context, since one key may have gigabytes.
type cancelable struct {
	kv.View
	ctx context.Context
}

func (v cancelable) Elements(db uint8, key []byte, header kv.Value, r kv.Range, fn func(sub, value []byte) bool) {
	v.View.Elements(db, key, header, r, func(sub, value []byte) bool { return v.ctx.Err() == nil && fn(sub, value) })
}
