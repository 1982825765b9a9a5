package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"shardkv/internal/tooling/testsize"
)

func numberedRow(n int) []byte { return fmt.Appendf(nil, "row%06d", n) }

// expectLive scans the numbered rows from lo up to hi.
func expectLive(t *testing.T, from rangeReader, live []bool, lo, hi int, reverse bool) {
	t.Helper()
	var got, want []string
	for n := lo; n < hi; n++ {
		if live[n] {
			want = append(want, string(numberedRow(n)))
		}
	}
	if reverse {
		slices.Reverse(want)
	}
	from.ScanRange(numberedRow(lo), numberedRow(hi), reverse, func(row, _ []byte) bool {
		got = append(got, string(row))
		return true
	})
	if !slices.Equal(got, want) {
		t.Fatalf("from %d to %d, reverse %v:\n got %q\nwant %q", lo, hi, reverse, got, want)
	}
}

// A queue whose first row stays is scanned by views that lag one batch, as under load.
func TestScansDoNotCrossTheSameTombstonesAgain(t *testing.T) {
	t.Parallel()
	const rounds, perRound = 100, 200
	for _, reverse := range []bool{false, true} {
		s, live := open(t, t.TempDir()), make([]bool, rounds*perRound+1)
		for round := range rounds {
			if round%40 == 39 {
				flush(t, s)
			}
			v, b := s.View(), s.Begin()
			b.Put(numberedRow(0), nil)
			for n := range perRound {
				b.Delete(numberedRow(1 + round*perRound + n))
			}
			check(t, b.Commit(testMeta(uint64(round+1))))
			expectLive(t, v, live, 0, len(live), reverse)
			v.Close()
			live[0] = true
		}
		if crossed := s.db.Load().crossed.Load(); crossed > 2*rounds*perRound {
			t.Errorf("reverse %v: %d steps over %d tombstones", reverse, crossed, rounds*perRound)
		}
	}
}

// Old views, and batches that may be discarded, find and use gaps while rows come and go.
func TestGapsHideNoRow(t *testing.T) {
	t.Parallel()
	const rows = 600
	s, r, live := open(t, t.TempDir()), rand.New(rand.NewPCG(7, 1)), make([]bool, rows)
	scan := func(from rangeReader, live []bool) {
		expectLive(t, from, live, r.IntN(rows/2), rows-r.IntN(rows/2), r.IntN(2) == 0)
	}
	var views [6]*View
	var seen [len(views)][]bool
	for i := range views {
		views[i], seen[i] = s.View(), live
		defer func() { views[i].Close() }()
	}
	for index := uint64(1); index <= testsize.Pick[uint64](400, 2000); index++ {
		b, next := s.Begin(), slices.Clone(live)
		for n := range next {
			if index%100 == 1 || next[n] && r.IntN(4) == 0 {
				b.Delete(numberedRow(n))
				next[n] = false
			} else if r.IntN(rows) == 0 {
				b.Put(numberedRow(n), nil)
				next[n] = true
			}
		}
		scan(b, next)
		if r.IntN(5) == 0 {
			b.Discard()
		} else {
			check(t, b.Commit(testMeta(index)))
			live = next
		}
		if index%150 == 0 {
			flush(t, s)
		}
		i := r.IntN(len(views))
		scan(views[i], seen[i])
		views[i].Close()
		views[i], seen[i] = s.View(), live
	}
}
