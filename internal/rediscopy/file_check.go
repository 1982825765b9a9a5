package rediscopy

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
)

// maxNames bounds the hashes of keys that a check holds. A file with more takes several passes.
const maxNames = 8 << 20

// fileCheck compares the union of some files with shardkv.
type fileCheck struct {
	*fileLink
	result Comparison
}

// Check is like that of a server. Keys and fields that have expired count as absent from the file.
func (source Files) Check(ctx context.Context, o Options) (Comparison, error) {
	l, err := connectFile(ctx, source, o)
	if err != nil {
		return Comparison{}, err
	}
	defer l.close()
	f := &fileCheck{fileLink: l}
	err = f.compareKeys(ctx)
	for pass, passes := uint64(0), uint64(l.keys/maxNames+1); pass < passes && err == nil; pass++ {
		err = f.findExtraKeys(ctx, func(hash uint64) bool { return hash%passes == pass })
	}
	if err == nil {
		f.result.DifferentLibraries = l.reportOversized()
		err = l.compareLibraries(ctx, func(context.Context) (libraries, error) { return l.libraries, nil }, &f.result)
	}
	if err != nil {
		return f.result, fmt.Errorf("%w; the check is incomplete: run it again", err)
	}
	f.result.Warnings = append(l.incomplete, warnHiddenKeys(ctx, l.dst)...)
	if l.dst.metFieldTimes.Load() && l.dst.noFieldTimes.Load() {
		f.result.Warnings = append(f.result.Warnings, warnUncomparedTTLs)
	}
	return f.result, nil
}

func (f *fileCheck) compareKeys(ctx context.Context) error {
	var batch []*key
	err := f.eachKey(ctx, f.files, func(k *key) (err error) {
		if len(batch) == batchKeys || len(batch) > 0 && batch[0].stored.DB != k.stored.DB {
			err, batch = f.compareBatch(ctx, batch), nil
		}
		batch = append(batch, k)
		return err
	})
	if err != nil || len(batch) == 0 {
		return err
	}
	return f.compareBatch(ctx, batch)
}

func (f *fileCheck) compareBatch(ctx context.Context, keys []*key) error {
	c := f.copier(ctx, keys[0].stored.DB)
	err := retry(ctx, func() error {
		sources := make([]header, len(keys))
		for i, k := range keys {
			k.difference = ""
			sources[i] = storedHeader(k)
		}
		strs, collections := c.compareHeaders(ctx, keys, sources, 0)
		if err := c.compareStored(ctx, append(strs, collections...)); err != nil {
			return err
		}
		return nameDifferences(keys)
	})
	if err == nil {
		f.result.count(f.Options, c.db, keys, f.keys)
	}
	return err
}

func storedHeader(k *key) header {
	err := obstacle(k.stored)
	if errors.Is(err, errGone) {
		return header{kind: "none"}
	}
	return header{k.kind, k.stored.ExpireAt, err}
}

// findExtraKeys reports the keys that only shardkv has, among those whose hash is wanted.
func (f *fileCheck) findExtraKeys(ctx context.Context, wanted func(hash uint64) bool) error {
	var hashes []uint64
	err := f.eachKey(ctx, f.files, func(k *key) error {
		if hash := maphash.Comparable(nameSeed, dbKey{k.stored.DB, k.name}); wanted(hash) {
			hashes = append(hashes, hash)
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.Sort(hashes)
	return f.scanShardkv(ctx, f.dst, func(c copier, names []string) error {
		var extra []*key
		for _, name := range names {
			hash := maphash.Comparable(nameSeed, dbKey{c.db, name})
			if _, found := slices.BinarySearch(hashes, hash); wanted(hash) && !found {
				extra = append(extra, &key{name: name, difference: onlyInShardkv})
			}
		}
		f.result.count(f.Options, c.db, extra, f.keys)
		return nil
	})
}
