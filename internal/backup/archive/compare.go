package archive

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"os"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
)

const (
	partitionKeys = 1 << 20 // the digests of one partition are joined in memory
	maxPartitions = 200     // each is an open file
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
// temporary files. The cluster's must be added first.
type comparison struct {
	seed    maphash.Seed
	files   []*os.File
	writers []*bufio.Writer
	sum     uint64 // of the latest key
}

func newComparison(keys int64) (*comparison, error) {
	c := &comparison{seed: maphash.MakeSeed()}
	for range min(max(keys, 0)/partitionKeys+1, maxPartitions) {
		f, err := os.CreateTemp("", "shardkv-restore-")
		if err == nil {
			c.files, c.writers = append(c.files, f), append(c.writers, bufio.NewWriter(f))
			err = os.Remove(f.Name()) // it lasts until it is closed
		}
		if err != nil {
			c.close()
			return nil, fmt.Errorf("%w; set TMPDIR to a folder with 50 bytes free for each key", err)
		}
	}
	return c, nil
}

func (c *comparison) close() {
	for _, f := range c.files {
		f.Close()
	}
}

func (c *comparison) keyHash(rec backup.Record) uint64 {
	return maphash.Comparable(c.seed, kv.Key{DB: rec.DB, Name: string(rec.Key)})
}

func (c *comparison) add(rec backup.Record, file int64) error {
	if rec.Offset == 0 {
		c.sum = maphash.Comparable(c.seed, [2]int64{int64(rec.Type), rec.ExpireAt})
	}
	items := make([]uint64, rec.Count)
	err := rec.EachPart(func(i int, part []byte) {
		items[i] = maphash.Comparable(c.seed, [2]uint64{items[i], maphash.Bytes(c.seed, part)})
	})
	for i, item := range items {
		if rec.Type == kv.List { // the items of other types say where they belong
			item = maphash.Comparable(c.seed, [2]uint64{item, uint64(rec.Offset) + uint64(i)})
		}
		c.sum += item
	}
	key := c.keyHash(rec)
	return cmp.Or(err, binary.Write(c.writers[key%uint64(len(c.writers))], binary.LittleEndian, []uint64{key, c.sum, uint64(file)}))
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
	for i, f := range c.files {
		if err := cmp.Or(c.writers[i].Flush(), ctx.Err()); err != nil {
			return 0, err
		}
		if from, err = joinPartition(bufio.NewReader(io.NewSectionReader(f, 0, 1<<62)), from); err != nil {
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
