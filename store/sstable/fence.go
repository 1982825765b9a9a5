package sstable

import (
	"encoding/binary"
	"sort"
)

// fenceBlocks is how many blocks share a fence: 4 MiB of heap for 10 GiB of tables.
const fenceBlocks = 16

// fence is a fence pointer: the first bytes of a row, padded with zeros, as
// numbers. Rows with different fences sort like their fences.
type fence [3]uint64

func fenceOf(row []byte) fence {
	var b [24]byte
	copy(b[:], row)
	return fence{binary.BigEndian.Uint64(b[:]), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:])}
}

func (f *fence) less(g *fence) bool {
	return f[0] < g[0] || f[0] == g[0] && (f[1] < g[1] || f[1] == g[1] && f[2] < g[2])
}

// fences ascend.
type fences []fence

// equal returns the range of those that equal f: all before it are less, all after greater.
func (l fences) equal(f *fence) (from, to int) {
	from = sort.Search(len(l), func(i int) bool { return !l[i].less(f) })
	if from == len(l) || l[from] != *f {
		return from, from
	}
	return from, sort.Search(len(l), func(i int) bool { return f.less(&l[i]) })
}
