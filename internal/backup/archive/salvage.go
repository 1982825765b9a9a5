package archive

import (
	"context"

	"shardkv/internal/backup"
)

// Salvage is Create for a cut that needs no cluster. The cut has at most one source, which page reads.
func Salvage(ctx context.Context, o Options, cut backup.Cut, page func(backup.Cursor) (backup.Page, error)) (Summary, error) {
	if err := removeUnfinished(ctx, o.Storage); err != nil {
		return Summary{}, err
	}
	m := newManifest(cut)
	err := o.save(ctx, cut, &m, func(ctx context.Context, src backup.Source, fn pageFunc) error {
		for at := (backup.Cursor{}); !at.Done(src) && ctx.Err() == nil; {
			next, err := page(at)
			if err != nil {
				return err
			}
			if err := fn(next, next.Shards-at.Shards); err != nil {
				return err
			}
			at = next.Cursor
		}
		return ctx.Err()
	})
	if err != nil {
		return Summary{}, err
	}
	return m.Summary, commit(ctx, o.Storage, m)
}
