package cache

import (
	"math"

	"shardkv/internal/kv"
)

// cellsPerEpoch sets the length of an epoch, so that all cells are overwritten before its number returns.
const cellsPerEpoch = 32

// overflow estimates the last use of the keys for which a Recency has no room. Like a Bloom filter
// it stores no keys: each stamps two cells with the present epoch, and the older stamp counts.
type overflow struct {
	cells []uint8
	times [math.MaxUint8 + 1]int64 // by epoch: the earliest use among its keys
	epoch uint8
	left  int // keys until the next epoch
}

// resized returns a filter with so many cells, or nil for none. The receiver may be nil.
func (o *overflow) resized(size int) *overflow {
	if size == 0 {
		return nil
	}
	cells := make([]uint8, size)
	if o == nil {
		return &overflow{cells: cells}
	}
	for i := range cells {
		cells[i] = o.cells[i*len(o.cells)/size]
	}
	o.cells = cells
	return o
}

// cellsOf scales a hash to the size, so that most keys keep their stamps when that changes.
func (o *overflow) cellsOf(hash uint32) (first, second *uint8) {
	bits, size := kv.Mix(uint64(hash)), uint64(len(o.cells))
	return &o.cells[(bits>>32)*size>>32], &o.cells[(bits&math.MaxUint32)*size>>32]
}

func (o *overflow) add(hash uint32, at int64) {
	if o.left == 0 {
		o.epoch++
		o.left = 1 + len(o.cells)/cellsPerEpoch
		o.times[o.epoch] = at
	}
	o.left--
	o.times[o.epoch] = min(o.times[o.epoch], at)
	first, second := o.cellsOf(hash)
	*first = o.epoch
	*second = o.epoch
}

func (o *overflow) lastUse(hash uint32) int64 {
	first, second := o.cellsOf(hash)
	return min(o.times[*first], o.times[*second])
}
