package memtable

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"
)

func randomWrites(n int) []Write {
	random := rand.New(rand.NewPCG(1, 2))
	writes := make([]Write, n)
	for i := range writes {
		writes[i].Row = binary.BigEndian.AppendUint64([]byte("d\x00\x01a collection's prefix"), random.Uint64())
	}
	return writes
}

// BenchmarkFirstScan is the cost of putting 10,000 rows in order.
func BenchmarkFirstScan(b *testing.B) {
	writes := randomWrites(10_000)
	for b.Loop() {
		table := New(0, len(writes))
		table.Add(1, writes)
		NewIterator(nil, []*Table{table}, 1, Bounds{Lo: "d"})
	}
}

// BenchmarkSeek begins a scan among 10,000 rows that are in order.
func BenchmarkSeek(b *testing.B) {
	writes := randomWrites(10_000)
	tables := []*Table{New(0, len(writes))}
	tables[0].Add(1, writes)
	for i := 0; b.Loop(); i++ {
		NewIterator(nil, tables, 1, Bounds{Lo: writes[i%len(writes)].Key()})
	}
}
