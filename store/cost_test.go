package store

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"
)

func benchStore(b *testing.B, rows int) *Store {
	s := open(b, b.TempDir())
	for i := 0; i < rows; i += 500 {
		batch := s.Begin()
		for n := range 500 {
			batch.Put(binary.BigEndian.AppendUint32([]byte{'d'}, uint32(i+n)), noise(1, 64))
		}
		if err := batch.Commit(Meta{Index: uint64(i + 1)}); err != nil {
			b.Fatal(err)
		}
	}
	return s
}

func BenchmarkViewOpenClose(b *testing.B) {
	s := benchStore(b, 500)
	b.ReportAllocs()
	for b.Loop() {
		s.View().Close()
	}
}

func BenchmarkViewGet(b *testing.B) {
	for _, where := range []string{"memtable", "table"} {
		b.Run(where, func(b *testing.B) {
			s := benchStore(b, 20_000)
			if where == "table" {
				flush(b, s)
			}
			b.ReportAllocs()
			i := uint32(0)
			for b.Loop() {
				v := s.View()
				i = (i + 7919) % 20_000
				if _, ok := v.Get(binary.BigEndian.AppendUint32([]byte{'d'}, i)); !ok {
					b.Fatal("lost")
				}
				v.Close()
			}
		})
	}
}

func BenchmarkCommit64(b *testing.B) {
	s := benchStore(b, 500)
	index := s.Meta().Index
	value := noise(2, 256)
	n := uint32(0)
	b.ReportAllocs()
	for b.Loop() {
		batch := s.Begin()
		for range 64 {
			n++
			batch.Put(binary.BigEndian.AppendUint32([]byte{'c'}, n%100_000), value)
		}
		index++
		if err := batch.Commit(Meta{Index: index}); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkCheckpoint(b *testing.B) {
	s := benchStore(b, 20_000)
	index := s.Meta().Index
	for b.Loop() {
		batch := s.Begin()
		batch.Put([]byte("one"), []byte("row"))
		index++
		if err := batch.Commit(Meta{Index: index}); err != nil {
			b.Fatal(err)
		}
		if _, err := s.Checkpoint(); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkScanOverMemtable(b *testing.B) {
	s := open(b, b.TempDir())
	batch := s.Begin()
	for n := range 10_000 {
		batch.Put(binary.BigEndian.AppendUint32([]byte{'d'}, uint32(n)), noise(1, 64))
	}
	if err := batch.Commit(Meta{Index: 1}); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		v := s.View()
		v.Scan([]byte{'d'}, nil, func(_, _ []byte) bool { return false })
		v.Close()
	}
}

// BenchmarkFlush is a checkpoint of as many rows of 256 B as bring one about.
func BenchmarkFlush(b *testing.B) {
	s, r := benchStore(b, 0), rand.New(rand.NewPCG(1, 2))
	b.ReportAllocs()
	for b.Loop() {
		b.StopTimer()
		if s.Meta().Index%(8*24) == 0 { // before a compaction is due and runs beside the flush
			check(b, s.db.Load().compact(b.Context()))
		}
		for range 24 {
			batch := s.Begin()
			for range 1000 {
				batch.Put(fmt.Appendf(nil, "d%02d........%016x", r.IntN(85), r.Uint64()), make([]byte, 256))
			}
			if err := batch.Commit(Meta{Index: s.Meta().Index + 1}); err != nil {
				b.Fatal(err)
			}
		}
		b.StartTimer()
		if _, err := s.Checkpoint(); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkScanOverTables reads 100,000 rows.
func BenchmarkScanOverTables(b *testing.B) {
	s := benchStore(b, 100_000)
	if _, err := s.Checkpoint(); err != nil {
		b.Fatal(err)
	}
	v := s.View()
	defer v.Close()
	b.ReportAllocs()
	for b.Loop() {
		v.Scan(nil, nil, func(_, _ []byte) bool { return true })
	}
}
