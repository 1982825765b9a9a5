package archive

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/base/wake"
)

// shortKeep makes chains of two points, and prunes with the seventh point.
var shortKeep = Schedule{Every: time.Second, Keep: 4 * time.Second}

func TestFollowerKilledAtEveryStep(t *testing.T) {
	var states []map[string][]byte
	firstPoint := 0
	simulate(t, nil, func(r *rig) {
		r.mem.changed = func(name string) {
			if firstPoint == 0 && strings.HasPrefix(name, pointsDir) {
				firstPoint = len(states)
			}
			states = append(states, maps.Clone(r.mem.files))
		}
		_, err := r.follow(shortKeep, 9)
		must(r.t, err)
		if points, _ := r.wantRestorable(); len(points) != 5 {
			r.t.Fatalf("%d points are left, want 5", len(points))
		}
	})
	for step, files := range states {
		simulate(t, files, func(r *rig) {
			if step >= firstPoint {
				r.wantRestorable()
			}
			wake.Sleep(r.t.Context(), time.Minute)
			saved, err := r.follow(Schedule{Every: time.Second, Keep: time.Hour}, 2)
			must(r.t, err)
			if resumes := step >= firstPoint; saved[0].Full == resumes {
				r.t.Fatalf("after step %d, full is %t", step, saved[0].Full)
			}
			if _, spare := r.wantRestorable(); len(spare) > 0 || r.warnings != "" {
				r.t.Fatalf("a restart after step %d leaves %q\n%s", step, spare, r.warnings)
			}
		})
	}
}

func TestOutageAtEveryRequest(t *testing.T) {
	var opened, pruned int
	simulate(t, nil, func(r *rig) {
		_ = (&site{Options: r.Options}).checkTerm(r.t.Context()) // as a follower does before it opens
		defer r.open().Close()
		opened = r.mem.requests
	})
	simulate(t, nil, func(r *rig) {
		_, err := r.follow(shortKeep, 7)
		must(r.t, err)
		pruned = r.mem.requests
	})
	for _, outage := range []struct {
		requests  int
		lostReply bool
	}{{1, true}, {25, false}} {
		for first := opened + 1; first <= pruned; first++ {
			simulate(t, nil, func(r *rig) {
				r.mem.lostReply = outage.lostReply
				r.mem.fails = func(request int) bool { return request >= first && request < first+outage.requests }
				saved, err := r.follow(shortKeep, 9)
				must(r.t, err)
				points, spare := r.wantRestorable()
				// A copy whose commit is in doubt keeps its files, until it succeeds or the follower starts again.
				ofCopy := func(name string) bool { return strings.Contains(name, "-full-") }
				if len(spare) > 0 && len(slices.DeleteFunc(slices.Clone(spare), ofCopy)) == 0 {
					r.mem.fails = nil
					_, err := r.follow(longKeep, 1)
					must(r.t, err)
					_, spare = r.wantRestorable()
				}
				if len(spare) > 0 || points[len(points)-1] != saved[8] || saved[8].number != 9 {
					r.t.Fatalf("outage %+v from request %d: saved %v, listed %v, left %q", outage, first, saved, points, spare)
				}
			})
		}
	}
}

func TestAnyKeepPrunes(t *testing.T) {
	for _, s := range []Schedule{{time.Minute, time.Second}, {time.Second, 10 * time.Second}, {time.Minute, 20 * time.Minute}} {
		simulate(t, nil, func(r *rig) {
			_, err := r.follow(s, 45)
			must(r.t, err)
			points, spare := r.wantRestorable()
			span := points[len(points)-1].Time.Sub(points[0].Time)
			if span < s.Keep || span > s.Keep*3/2+s.Every || len(spare) > 0 {
				r.t.Fatalf("%+v: the points span %v, and %q are left", s, span, spare)
			}
		})
	}
}

func TestChainEndsAfterADay(t *testing.T) {
	for age, want := range map[time.Duration]bool{23 * time.Hour: false, 25 * time.Hour: true} {
		f := follower{Writer: new(Writer), Schedule: Schedule{time.Minute, 1000 * time.Hour}, chainStart: time.Now().Add(-age)}
		if (f.whyChainEnds() != "") != want {
			t.Errorf("a new chain after %v: want %v", age, want)
		}
	}
}

// If this fails, starting a follower after a mistake deletes the last point before it.
func TestLateRestartKeepsTheLastChain(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		for range 2 {
			_, err := r.follow(shortKeep, 2)
			must(r.t, err)
			wake.Sleep(r.t.Context(), time.Hour)
		}
		if points, _ := r.wantRestorable(); len(points) != 4 {
			r.t.Fatalf("%d points are left, want 4", len(points))
		}
	})
}

func TestWrongClockPrunesNothing(t *testing.T) {
	for _, skew := range []time.Duration{-time.Hour, time.Hour} {
		simulate(t, nil, func(r *rig) {
			_, err := r.follow(shortKeep, 3)
			must(r.t, err)
			r.cluster.skew = skew
			_, err = r.follow(Schedule{time.Second, time.Minute}, 2)
			must(r.t, err)
			if points, _ := r.wantRestorable(); len(points) != 5 || !points[3].Time.After(points[2].Time) {
				r.t.Fatalf("with a skew of %v: %v", skew, points)
			}
		})
	}
}

func TestPointInTheFutureSpoilsNoLaterOne(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		for _, skew := range []time.Duration{0, 24 * time.Hour, 0} {
			r.cluster.skew = skew
			_, err := r.follow(Schedule{time.Second, time.Hour}, 2)
			must(r.t, err)
		}
		points, _ := r.wantRestorable()
		chosen, err := At{given: true, time: time.Now()}.choose(points)
		if err != nil || chosen.number != 6 {
			r.t.Fatalf("the present selects point %d of %v (%v)", chosen.number, points, err)
		}
		for _, p := range points {
			if chosen, err := (At{given: true, time: p.Time}).choose(points); err != nil || chosen.number != p.number {
				r.t.Fatalf("the time of point %d selects point %d (%v)", p.number, chosen.number, err)
			}
		}
	})
}

func TestNewestGoodPointIsKept(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		good, err := r.follow(shortKeep, 2)
		must(r.t, err)
		r.mem.changed = func(name string) {
			if strings.HasPrefix(name, dataDir) {
				r.mem.files[name] = []byte("damaged")
			}
		}
		_, err = r.follow(shortKeep, 12)
		must(r.t, err)
		if !strings.Contains(r.warnings, "were not deleted: mem/data/") {
			r.t.Fatalf("warnings: %s", r.warnings)
		}
		_, err = Verify(r.t.Context(), r.Options)
		r.wantError(err, "can be restored is that of "+good[1].Time.Format(TimeLayout))
	})
}
