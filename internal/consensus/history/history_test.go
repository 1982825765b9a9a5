package history

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// log is the naive twin of a History: it has every entry, with the stamp of its term.
type log struct {
	entries []Entry
	commit  uint64
}

// grow adds entries of the last term and of later ones, and commits some.
func (l log) grow(rng *rand.Rand) log {
	l.entries = slices.Clone(l.entries)
	for range rng.IntN(8) {
		e := l.entries[len(l.entries)-1]
		e.Index++
		if rng.IntN(3) == 0 {
			e.Term += 1 + rng.Uint64N(2)
			e.Stamp = 1 + rng.Int64N(1<<62)
		}
		l.entries = append(l.entries, e)
	}
	l.commit = rng.Uint64N(uint64(len(l.entries)) + 1)
	return l
}

func (l log) lacks(other log) bool {
	for _, theirs := range other.entries {
		reused := func(e Entry) bool { return e.Term == theirs.Term && e.Stamp != theirs.Stamp }
		if theirs.Index <= other.commit && !slices.Contains(l.entries, theirs) || slices.ContainsFunc(l.entries, reused) {
			return true
		}
	}
	return false
}

// history describes the log as a replica would that knows nothing before an index.
func (l log) history(from int) (h History) {
	for i, e := range l.entries[from:] {
		if from+i > 0 && l.entries[from+i-1].Term == e.Term {
			e.Stamp = 0
		}
		h.Append(e)
	}
	h.Commit = l.commit
	return h
}

// Whole histories find every conflict, and those with gaps find no false one.
func TestLacks(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 20000 {
		shared := log{entries: []Entry{{Index: 1, Term: 1, Stamp: 1}}}.grow(rng)
		a, b := shared.grow(rng), shared.grow(rng)
		want := a.lacks(b)
		if got := a.history(0).Lacks(b.history(0)); got != want {
			t.Fatalf("%+v lacks %+v: %v", a, b, got)
		}
		if !want && a.history(rng.IntN(len(a.entries))).Lacks(b.history(rng.IntN(len(b.entries)))) {
			t.Fatalf("%+v seems to lack %+v", a, b)
		}
	}
}

func TestSnapshotBringsTheSendersTerms(t *testing.T) {
	h := History{Terms: []Term{{1, 1, 4, 11}, {2, 5, 9, 22}}, Commit: 3}
	h.Applied(20, 3, History{Terms: []Term{{1, 1, 6, 11}, {3, 7, 30, 33}}, Commit: 15})
	if want := (History{Terms: []Term{{1, 1, 6, 11}, {3, 7, 20, 33}}, Commit: 20}); !reflect.DeepEqual(h, want) {
		t.Errorf("got %+v, want %+v", h, want)
	}
}

func TestOldestTermsAreForgotten(t *testing.T) {
	var h History
	for i := range uint64(2 * MaxTerms) {
		h.Append(Entry{Index: i + 1, Term: i + 1})
	}
	if len(h.Terms) != MaxTerms || h.Last() != 2*MaxTerms {
		t.Errorf("%d terms up to entry %d", len(h.Terms), h.Last())
	}
}

func TestFormat(t *testing.T) {
	const stored = "\x01\x07\x01\x02\x05\x09\x2c"
	h := History{Terms: []Term{{2, 5, 9, 22}}, Commit: 7}
	if got, err := Decode([]byte(stored)); err != nil || !reflect.DeepEqual(got, h) || string(h.Encode()) != stored {
		t.Errorf("read %+v, %v; wrote %q", got, err, h.Encode())
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(History{Terms: []Term{{2, 5, 9, 22}}, Commit: 7}.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := Decode(b); err == nil {
			if again, err := Decode(h.Encode()); err != nil || !reflect.DeepEqual(again, h) {
				t.Errorf("%+v became %+v, %v", h, again, err)
			}
		}
	})
}
