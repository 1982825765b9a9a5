package archive

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/wake"
)

// copyKeep makes a full copy due with the fifth point.
var copyKeep = Schedule{Every: time.Second, Keep: 8 * time.Second}

// beginWithSlowCopies saves a first point. Each later full one takes 2.7 s.
func (r *rig) beginWithSlowCopies() {
	r.cluster.settings = &backup.Settings{Events: "Ex"}
	_, err := r.follow(copyKeep, 1)
	must(r.t, err)
	wake.Sleep(r.t.Context(), time.Second)
	r.cluster.wholePage = func(ctx context.Context) error {
		wake.Sleep(ctx, 2700*time.Millisecond)
		return ctx.Err()
	}
}

func fullPoints(points []Point) []Point {
	return slices.DeleteFunc(slices.Clone(points), func(p Point) bool { return !p.Full })
}

func TestIncrementsGoOnDuringAFullCopy(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		r.beginWithSlowCopies()
		saved, err := r.follow(copyKeep, 40)
		must(r.t, err)
		for i, p := range saved[1:] {
			if gap := p.Time.Sub(saved[i].Time); gap != time.Second || p.Full {
				r.t.Fatalf("%+v comes after %v", p, gap)
			}
		}
		points, _ := r.wantRestorable()
		if len(points) < 9 || len(points) > 13 || !points[0].Full || r.warnings != "" || r.cluster.pinned != 1 {
			r.t.Fatalf("%d cuts are pinned, and these are left: %v\n%s", r.cluster.pinned, points, r.warnings)
		}
		for _, p := range points {
			chain, err := readChain(r.t.Context(), r.Storage, p)
			must(r.t, err)
			if got := (&merged{chain: chain}).settings(); got == nil || got.Events != "Ex" || len(chain) > 7 {
				r.t.Errorf("point %d has a chain of %d, and the settings %+v", p.number, len(chain), got)
			}
		}
		if c, err := readCatalog(r.t.Context(), r.Storage); c.Version != withCopies || !strings.Contains(r.notes, "is now a full point") {
			r.t.Errorf("the catalog has format %d (%v)\n%s", c.Version, err, r.notes)
		}
	})
}

func TestQuickCopyIsReportedAsAFullPoint(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		saved, err := r.follow(shortKeep, 9)
		must(r.t, err)
		points, spare := r.wantRestorable()
		c, err := readCatalog(r.t.Context(), r.Storage)
		must(r.t, err)
		if !slices.Equal(points, saved[4:]) || len(fullPoints(points)) != 3 || len(spare) > 0 || c.Version != withCopies {
			r.t.Errorf("format %d: saved %v, listed %v, left %q", c.Version, saved, points, spare)
		}
	})
}

func TestFollowerKilledAtEveryStepOfACopy(t *testing.T) {
	var states []map[string][]byte
	simulate(t, nil, func(r *rig) {
		r.beginWithSlowCopies()
		r.mem.changed = func(string) { states = append(states, maps.Clone(r.mem.files)) }
		_, err := r.follow(copyKeep, 13)
		must(r.t, err)
		if points, _ := r.wantRestorable(); points[0].number == 1 {
			r.t.Fatal("nothing is pruned")
		}
	})
	for step, files := range states {
		simulate(t, files, func(r *rig) {
			r.wantRestorable()
			wake.Sleep(r.t.Context(), time.Minute)
			r.cluster.settings = &backup.Settings{Events: "Ex"}
			saved, err := r.follow(longKeep, 2)
			must(r.t, err)
			if _, spare := r.wantRestorable(); saved[0].Full || len(spare) > 0 || r.warnings != "" {
				r.t.Fatalf("a restart after step %d saves %v and leaves %q\n%s", step, saved, spare, r.warnings)
			}
		})
	}
}

func TestOutageAtEveryRequestOfACopy(t *testing.T) {
	// run returns the number of requests up to some points.
	run := func(r *rig, points int) int {
		saved, err := r.follow(copyKeep, points)
		must(r.t, err)
		requests := r.mem.requests
		r.mem.fails = nil
		r.cluster.wholePage = nil
		wake.Sleep(r.t.Context(), time.Minute)
		_, err = r.follow(longKeep, 1) // It removes the copy that was under way.
		must(r.t, err)
		listed, spare := r.wantRestorable()
		if len(spare) > 0 || len(fullPoints(saved)) > 0 || points > 10 && listed[0].number == 1 {
			r.t.Fatalf("saved %v, listed %v, left %q\n%s", saved, listed, spare, r.warnings)
		}
		return requests
	}
	var first, last int
	simulate(t, nil, func(r *rig) {
		r.beginWithSlowCopies()
		first = run(r, 5)
	})
	simulate(t, nil, func(r *rig) {
		r.beginWithSlowCopies()
		last = run(r, 8)
	})
	for failing := first; failing <= last; failing++ {
		simulate(t, nil, func(r *rig) {
			r.beginWithSlowCopies()
			r.mem.lostReply = failing%2 == 0
			r.mem.fails = func(request int) bool { return request == failing || request == failing+1 }
			run(r, 20)
		})
	}
}

func TestFailedCopiesStopNoIncrement(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		r.beginWithSlowCopies()
		r.cluster.wholePage = func(context.Context) error { return errors.New("the pin is lost") }
		_, err := r.follow(copyKeep, 20)
		must(r.t, err)
		points, spare := r.wantRestorable()
		if len(points) != 21 || len(spare) > 0 || r.cluster.pinned != 1 || !strings.Contains(r.warnings, "the full point was not saved") {
			r.t.Fatalf("%d points, %d pinned cuts, left %q\n%s", len(points), r.cluster.pinned, spare, r.warnings)
		}
	})
}

func TestChainThatBeginsDuringACopyStays(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		w := r.open()
		defer w.Close()
		r.save(w, true, false)
		w.StartCopy(r.t.Context())
		r.save(w, false, true, false)
		_, err := w.FinishCopy(r.t.Context(), time.Minute)
		must(r.t, err)
		r.save(w, false)
		if points, _ := r.wantRestorable(); len(fullPoints(points)) != 3 || w.newest.base != 4 {
			r.t.Fatalf("the newest of %v has the base %d", points, w.newest.base)
		}
	})
}

func TestLossOfAnyFileOfCopiesIsNoticed(t *testing.T) {
	var files map[string][]byte
	simulate(t, nil, func(r *rig) {
		r.beginWithSlowCopies()
		_, err := r.follow(copyKeep, 15)
		must(r.t, err)
		r.wantRestorable()
		files = r.mem.files
	})
	for name := range files {
		if !strings.HasPrefix(name, pointsDir) && !strings.HasPrefix(name, dataDir) {
			continue
		}
		simulate(t, files, func(r *rig) {
			delete(r.mem.files, name)
			if _, err := Verify(r.t.Context(), r.Options); err == nil {
				r.t.Errorf("the loss of %s is not noticed", name)
			}
		})
	}
}
