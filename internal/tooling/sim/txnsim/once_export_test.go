package txnsim

import (
	"slices"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// checkExport fails if a backup has a record, or if a standby's point lacks one that a transaction has yet to write.
func (w *onceWorld) checkExport() {
	for s := range shard.ID(shards) {
		g := w.serving(s)
		if g == nil {
			continue
		}
		view := g.leader.Publish()
		src := backup.Source{Shards: []shard.ID{s}}
		var pending []kv.Key
		for _, rec := range view.Transactions().OfShard(s) {
			src.Committed = append(src.Committed, rec.ID.String())
			for _, op := range rec.Ops {
				if op.Write != nil && op.Key.IsRecord() {
					pending = append(pending, op.Key)
				}
			}
		}
		exported := func() (keys []kv.Key) {
			page := backup.Export(view, &g.leader.rows, src, backup.Cursor{}, 1<<16)
			_ = backup.EachRecord(page.Records, func(rec backup.Record) error {
				keys = append(keys, rec.Name())
				return nil
			})
			return keys
		}
		if slices.ContainsFunc(exported(), kv.Key.IsRecord) {
			w.fail("EXPORT", "a backup of shard %d has a record", s)
		}
		src.Once = true
		for _, key := range pending {
			if !slices.Contains(exported(), key) {
				w.fail("EXPORT", "a point of shard %d lacks a locked record", s)
			}
		}
	}
}
