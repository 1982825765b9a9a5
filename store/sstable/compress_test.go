package sstable

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"shardkv/internal/tooling/storetest"
	"shardkv/store/fault"
)

var codecs = []Codec{Plain, Snappy, Zstd}

// Incompressible data costs no decoding, and does not turn compression off for what follows.
func TestLiterals(t *testing.T) {
	for _, codec := range codecs[1:] {
		c := newCompressor(codec)
		for size := 1; size <= maxZstdLiteral; size *= 2 {
			want := storetest.Noise(1, size)
			stored := c.compress(want)
			inPlace, ok := literal(codec, stored)
			decoded, err := decompress(codec, nil, stored)
			if !ok || err != nil || !bytes.Equal(inPlace, want) || !bytes.Equal(decoded, want) {
				t.Errorf("codec %d, %d bytes: literal %v, %v", codec, size, ok, err)
			}
		}
		text := storetest.Text(1, blockBytes)
		for range literalRun {
			c.compress(text)
		}
		if n := len(c.compress(text)); n > blockBytes/2 {
			t.Errorf("codec %d: text takes %d bytes", codec, n)
		}
	}
}

// A flipped bit is damage, even if the block still decodes to the same entries.
func TestEveryBitOfACompressedBlock(t *testing.T) {
	for _, codec := range codecs[1:] {
		r := newReader(sample(t, codec))
		var l loader
		stored := r.raw(1)
		for bit := range 8 * len(stored) {
			stored[bit/8] ^= 1 << (bit % 8)
			if _, err := l.load(&r, 1, false); !errors.Is(err, fault.ErrDamaged) {
				t.Fatalf("codec %d, bit %d: %v", codec, bit, err)
			}
			stored[bit/8] ^= 1 << (bit % 8)
		}
		clear(stored[len(stored)/2:])
		if err := Verify(r.table.Filename(), codec, func(int) error { return nil }); !errors.Is(err, fault.ErrDamaged) {
			t.Errorf("codec %d: Verify: %v", codec, err)
		}
	}
}

// The tables of different stores share ids, and must not share blocks.
func TestCacheIsSharedAndBounded(t *testing.T) {
	const rows, limit = 4000, 512 << 10
	cache := NewCache(limit)
	row := func(n int) []byte { return fmt.Appendf(nil, "r%05d", n) }
	value := func(store, n int) []byte { return storetest.Text(uint64(store*rows+n), 250) }
	var stores [2]Catalog
	for i := range stores {
		b := NewDir(t.TempDir(), 0).NewBuilder(Snappy, 0, nil)
		for n := range rows {
			storetest.Check(t, b.Add(Entry{Key: AppendKey(nil, row(n), 1), Value: value(i, n)}, false))
		}
		built, err := b.Finish()
		storetest.Check(t, err)
		defer built.DecrRef()
		stores[i] = stores[i].Rebuild([][]*Table{{built}})
	}
	get := func(n int) {
		for i, c := range stores {
			if got, _, err := c.Get(cache, row(n), 1); !bytes.Equal(got, value(i, n)) {
				t.Fatalf("store %d, row %d: %q, %v", i, n, got, err)
			}
		}
	}
	for n := range rows {
		get(n)
	}
	if n := cache.Bytes(); n < limit/2 || n > limit {
		t.Errorf("the cache takes %d bytes of %d", n, limit)
	}
	for range 100 * admitOneIn {
		get(0)
	}
	clear(stores[0][0].tables[0].raw(0))
	get(0) // only the cache still has it
	for _, c := range stores {
		c.Evict(cache, nil)
	}
	if n := cache.Bytes(); n != 0 {
		t.Errorf("%d bytes outlive their tables", n)
	}
}
