// Package pointtest saves and checks restore points for tests and benchmarks.
package pointtest

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"shardkv/internal/backup"
	"shardkv/internal/backup/archive"
	"shardkv/internal/backup/delta"
	"shardkv/internal/kv"
)

// ErrUnreadable means that a cut could not be exported again, as after the loss of a node.
var ErrUnreadable = errors.New("the cut cannot be read")

// Points saves restore points in a folder as `backup follow` does, but each on request.
type Points struct {
	*archive.Writer
	options archive.Options
}

// Open begins to save points through post, such as a node's Post.
func Open(ctx context.Context, dir string, post delta.Post) (*Points, error) {
	storage, err := archive.Open(dir, false)
	if err != nil {
		return nil, err
	}
	p := &Points{options: archive.Options{Storage: storage, Post: post, Progress: func(archive.Progress) {}, Warn: func(string) {}}}
	p.Writer, err = archive.OpenWriter(ctx, p.options)
	return p, err
}

// digest has a checksum of each key that exists at a time.
type digest struct {
	time int64
	sums map[kv.Key]uint32
}

func (d digest) add(rec backup.Record) error {
	lives := func(expiry int64) bool { return expiry == 0 || expiry > d.time }
	items, err := rec.DecodeItems()
	if lives(rec.ExpireAt) && slices.ContainsFunc(items, func(item [][]byte) bool { return lives(rec.FieldExpiry(item)) }) {
		key := kv.Key{DB: rec.DB, Name: string(rec.Key)}
		d.sums[key] = crc32.Update(d.sums[key], crc32.IEEETable, rec.Append(nil))
	}
	return err
}

// Check compares the point that Save returned last, as a restore reads it, with a full export of its cut.
func (p *Points) Check(ctx context.Context, point archive.Point) error {
	cut := p.Cut()
	want, got := digest{cut.Time, map[kv.Key]uint32{}}, digest{cut.Time, map[kv.Key]uint32{}}
	keys, err := p.export(ctx, cut.Cut, want)
	if err != nil {
		return err
	}
	if err := archive.Read(ctx, p.options, point, got.add); err != nil {
		return err
	}
	for key, sum := range want.sums {
		if got.sums[key] != sum {
			return fmt.Errorf("the key %s is missing or outdated", key.Quoted())
		}
		delete(got.sums, key)
	}
	for key := range got.sums {
		return fmt.Errorf("the point has the deleted key %s", key.Quoted())
	}
	if point.Keys != keys {
		return fmt.Errorf("the point counts %d keys, and the cut has %d", point.Keys, keys)
	}
	return nil
}

func (p *Points) export(ctx context.Context, cut backup.Cut, to digest) (keys int64, err error) {
	for _, src := range cut.Sources {
		src.Patches = false // as in a backup
		for req := (backup.PageRequest{ID: cut.ID, Source: src}); !req.Cursor.Done(src); {
			var body []byte
			if err := p.options.Post(ctx, backup.PathPage, req, &body); err != nil {
				return 0, fmt.Errorf("%w: %w", ErrUnreadable, err)
			}
			page, err := backup.ReadPage(body)
			if err != nil {
				return 0, err
			}
			if err := backup.EachRecord(page.Records, to.add); err != nil {
				return 0, err
			}
			keys += page.Tally.Total()
			req.Cursor = page.Cursor
		}
	}
	return keys, nil
}
