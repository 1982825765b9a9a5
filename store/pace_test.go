package store

import "testing"

// If this fails, clients wait for a level 0 that is being merged until their time
// is up, all at once, or are slowed down though nothing is in the way.
func TestPace(t *testing.T) {
	s := open(t, t.TempDir())
	defer s.Close()
	const entry = 64 << 10
	index := uint64(0)
	fill := func(bytes int64) {
		for ; s.db.Load().newest().size() < bytes; index++ {
			b := s.Begin()
			b.Put(testRow(int(index)), make([]byte, entry))
			if err := b.Commit(testMeta(index + 1)); err != nil {
				t.Fatal(err)
			}
		}
	}
	fill(MinMemTable * 3 / 4)
	if d := s.Pace(entry); d != 0 {
		t.Errorf("nothing is on its way into Badger, yet a wait of %v", d)
	}
	db := s.db.Load()
	db.spilling.Lock() // as while Badger keeps a spill waiting
	db.writing.Lock()
	before, m := db.rotate()
	db.writing.Unlock()
	fill(MinMemTable / 4)
	if d := s.Pace(entry); d != 0 {
		t.Errorf("a wait of %v with a quarter of the layer full", d)
	}
	fill(MinMemTable * 5 / 8)
	soon := s.Pace(entry)
	fill(MinMemTable - entry)
	if late := s.Pace(entry); soon <= 0 || late <= soon || late > longestPace {
		t.Errorf("waits of %v, and of %v before the layer is full", soon, late)
	}
	if err := db.addTable(m, before); err != nil {
		t.Fatal(err)
	}
	db.sunk(before, m)
	db.spilling.Unlock()
	if d := s.Pace(entry); d != 0 {
		t.Errorf("a wait of %v though Badger has gone on", d)
	}
}
