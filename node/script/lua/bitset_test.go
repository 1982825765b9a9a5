package lua

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestBitsetAgreesWithASlice(t *testing.T) {
	const size = 3 * 64 * 64
	r := rand.New(rand.NewPCG(1, 1))
	var set *bitset
	members := make([]bool, size+1)
	for range 1000 {
		for i, end := r.IntN(size), r.IntN(size+1); i < end; i++ {
			set, members[i] = set.with(i), true
		}
		gone := r.IntN(size)
		set.remove(gone)
		members[gone] = false
		from := r.IntN(size)
		if got, want := set.skip(from), from+slices.Index(members[from:], false); got != want {
			t.Fatalf("skip(%d) = %d, want %d", from, got, want)
		}
	}
}
