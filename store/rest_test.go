package store

import (
	"testing"
	"testing/synctest"
	"time"
)

// If this fails, clients wait behind the spills of a move, or spills wait for nobody.
func TestRestOfSpill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		db := s.db.Load()
		if db.restOfSpill() != nil {
			t.Error("the first spill rests")
		}
		rest := db.restOfSpill()
		rested := func() time.Duration {
			start := time.Now()
			if err := rest(time.Millisecond); err != nil {
				t.Fatal(err)
			}
			return time.Since(start)
		}
		bulk(t, s, 1)
		if d := rested(); d < (spillRest-1)*time.Millisecond || d > spillRest*time.Millisecond {
			t.Errorf("beside a writer it rests for %v", d)
		}
		time.Sleep(lull)
		if d := rested(); d != 0 {
			t.Errorf("alone it rests for %v", d)
		}
		for db.newest().size() < db.conf.MemTableBytes/4 {
			bulk(t, s, 1)
		}
		if d := rested(); d != 0 {
			t.Errorf("while the next layer fills up it rests for %v", d)
		}
		if time.Sleep(rareSpill); db.restOfSpill() != nil {
			t.Error("a rare spill rests")
		}
	})
}
