package store

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestSkipScan: each call is given the first row from where the last one said,
// wherever rows lie.
func TestSkipScan(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(8, 1))
	word := func(least, most int) string {
		b := make([]byte, least+r.IntN(most-least+1))
		for i := range b {
			b[i] = "abc"[r.IntN(3)]
		}
		return string(b)
	}
	s, held := open(t, t.TempDir()), map[string]bool{}
	for index := uint64(1); index <= 300; index++ {
		b := s.Begin()
		for range 3 {
			row := "r" + word(0, 5)
			if held[row] = r.IntN(4) > 0; held[row] {
				b.Put([]byte(row), []byte("value"))
			} else {
				b.Delete([]byte(row))
			}
		}
		if err := b.Commit(testMeta(index)); err != nil {
			t.Fatal(err)
		}
		switch index {
		case 100:
			flush(t, s)
		case 200:
			flush(t, s)
		}
	}
	var rows []string
	for row, there := range held {
		if there {
			rows = append(rows, row)
		}
	}
	slices.Sort(rows)
	first := func(prefix, from string) string {
		i, _ := slices.BinarySearch(rows, max(prefix, from))
		if i < len(rows) && strings.HasPrefix(rows[i], prefix) {
			return rows[i]
		}
		return ""
	}
	v := s.View()
	defer v.Close()
	for range 400 {
		prefix, from, ended := "r"+word(0, 2), "", false
		v.SkipScan([]byte(prefix), func(row []byte) (to []byte) {
			if want := first(prefix, from); ended || string(row) != want {
				t.Fatalf("prefix %q from %q: got %q, want %q, ended %v", prefix, from, row, want, ended)
			}
			if ended = r.IntN(8) == 0; ended {
				return nil
			}
			if from = string(row[:1+r.IntN(len(row))]) + word(1, 3); from <= string(row) {
				from = string(row) + "\x00"
			}
			return []byte(from)
		})
		if row := first(prefix, from); !ended && row != "" {
			t.Fatalf("prefix %q from %q: %q does not come", prefix, from, row)
		}
		if err := v.Err(); err != nil {
			t.Fatal(err)
		}
	}
}
