package archive

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"hash/maphash"
	"io"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
)

const (
	partitionKeys = 1 << 20 // the digests of one partition are joined in memory
	maxPartitions = 1024    // each has a block in memory
)

// digest stands for a key's value up to the end of one record. It is a sum over items,
// so it does not depend on where records end.
type digest struct {
	key, value uint64
	file       int64 // of the backup, or one of these:
}

const (
	inCluster = -1
	expired   = -2 // in the backup, and not to be loaded any more
)

// comparison is a hash join of a cluster's records with a backup's. They come in
// different orders and may not fit in memory, so it partitions their digests into
// a temporary file. The cluster's must be added first.
type comparison struct {
	seed       maphash.Seed
	now        int64 // fields that have expired by then may be missing, and do not count
	temp       tempFile
	partitions []spill
	sum        uint64 // of the latest key
}

func newComparison(keys, now int64) *comparison {
	c := &comparison{seed: maphash.MakeSeed(), now: now}
	c.partitions = newSpills(&c.temp, int(min(max(keys, 0)/partitionKeys+1, maxPartitions)))
	return c
}

func (c *comparison) close() { c.temp.close() }

func (c *comparison) keyHash(rec backup.Record) uint64 {
	return maphash.Comparable(c.seed, rec.Name())
}

// skip is add for a record without items that count, and leaves no digest.
func (c *comparison) skip(rec backup.Record) {
	if rec.Offset == 0 {
		c.sum = maphash.Comparable(c.seed, [2]int64{int64(rec.Type), rec.ExpireAt})
	}
}

func (c *comparison) add(rec backup.Record, file int64) error {
	c.skip(rec)
	items, err := rec.DecodeItems()
	for i, item := range items {
		if kv.Expired(kv.Value{ExpireAt: rec.FieldExpiry(item)}, c.now) {
			continue
		}
		var hash uint64
		if rec.Type == kv.List { // the items of other types say where they belong
			hash = uint64(rec.Offset) + uint64(i)
		}
		for _, part := range item {
			hash = maphash.Comparable(c.seed, [2]uint64{hash, maphash.Bytes(c.seed, part)})
		}
		c.sum += hash
	}
	key := c.keyHash(rec)
	return cmp.Or(err, binary.Write(&c.partitions[key%uint64(len(c.partitions))], binary.LittleEndian, []uint64{key, c.sum, uint64(file)}))
}

// mismatch is a key of the cluster that a restore of the backup cannot have written.
type mismatch struct {
	key      uint64
	inBackup bool
}

func (mismatch) Error() string { return "a key does not match the backup" }

// join lowers from to the first file with a record that the cluster lacks. Its error is a
// mismatch unless every key of the cluster consists of its first records in the backup.
func (c *comparison) join(ctx context.Context, from int) (_ int, err error) {
	for i := range c.partitions {
		from, err = joinPartition(c.partitions[i].reader(), from)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return 0, err
		}
	}
	return from, nil
}

func joinPartition(r io.Reader, from int) (int, error) {
	type state struct {
		value             uint64
		inBackup, matched bool
	}
	keys := map[uint64]state{}
	for words := make([]uint64, 3); ; {
		if err := binary.Read(r, binary.LittleEndian, words); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return 0, err
		}
		d := digest{words[0], words[1], int64(words[2])}
		switch s, present := keys[d.key]; {
		case d.file == inCluster:
			keys[d.key] = state{value: d.value}
		case present && !s.matched:
			keys[d.key] = state{s.value, true, s.value == d.value}
		case d.file != expired:
			from = min(from, int(d.file))
		}
	}
	for key, s := range keys {
		if !s.matched {
			return 0, mismatch{key, s.inBackup}
		}
	}
	return from, nil
}
