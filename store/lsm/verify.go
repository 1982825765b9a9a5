package lsm

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"shardkv/internal/base/wake"
	"shardkv/store/fault"
	"shardkv/store/sstable"
)

// Verify checks the MANIFEST of a closed tree against want, and the ends of its
// tables, whose first rows it passes to checkRow. It changes none of these files, whereas
// Open would accept a cut MANIFEST and delete the tables that it no longer names.
// A torn MANIFEST may need a temporary copy, so the error can be ErrFull.
func Verify(dir string, want ManifestSum, checkRow func(row, value []byte) error) error {
	path := filepath.Join(dir, badger.ManifestFilename)
	b, err := os.ReadFile(path)
	if err != nil {
		return fault.OpenFailed(path, err)
	}
	if err := want.check(b); err != nil {
		return fault.BadFile(path, err)
	}
	manifest, err := replayManifest(path, b)
	if err != nil {
		return err
	}
	tables := manifest.Tables
	var damage error // reported last: it must not get a table of unknown format deleted
	for _, id := range slices.Sorted(maps.Keys(tables)) {
		err := sstable.VerifyEnds(table.NewFilename(id, dir), tables[id].Compression, checkRow)
		if err != nil && !errors.Is(err, fault.ErrDamaged) {
			return err
		}
		damage = cmp.Or(damage, err)
	}
	return damage
}

// Scrub checks every block of every table, at no more than bytesPerSecond, and
// sets the latch if one is unreadable. It ends early once the latch is set.
func (t *Tree) Scrub(ctx context.Context, bytesPerSecond int64) error {
	const step = 1 << 20 // bytes between two pauses
	latch, unpaced := t.conf.Latch, 0
	pace := func(bytes int) error {
		if unpaced += bytes; unpaced >= step {
			wake.Await(ctx, latch.Done(), time.Duration(unpaced)*time.Second/time.Duration(bytesPerSecond))
			unpaced = 0
		}
		return cmp.Or(latch.Err(), ctx.Err())
	}
	for _, l := range t.levels {
		for _, u := range l.Tables() {
			err := sstable.Verify(table.NewFilename(u.ID(), t.conf.Dir), u.CompressionType(), pace)
			if fault.Unreadable(err) {
				latch.Set(err)
			}
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return cmp.Or(latch.Err(), err)
			}
		}
	}
	return latch.Err()
}
