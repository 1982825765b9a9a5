package archive

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/wake"
)

func TestRequestsDoNotGrowWithGroupsOrPoints(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		r.cluster.groups = 64
		w := r.open()
		r.save(w, make([]bool, 10)...)
		w.Close()
		if len(r.mem.files) != 2*10+3 || r.mem.requests > 24*10 {
			r.t.Fatalf("10 points took %d files and %d requests", len(r.mem.files), r.mem.requests)
		}
		r.mem.requests = 0
		if points, err := List(r.t.Context(), r.Options); len(points) != 10 || r.mem.requests != 7 {
			r.t.Fatalf("%d points were listed with %d requests (%v)", len(points), r.mem.requests, err)
		}
	})
}

func TestLargeKeyStaysInOrder(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		for offset := range int64(5) {
			rec := stringRecord(3, "scores", 1<<20)
			rec.Offset = offset
			r.cluster.extra = append(r.cluster.extra, rec)
		}
		w := r.open()
		defer w.Close()
		r.save(w, true, false, false)
		order := ""
		must(r.t, r.eachFile(r.t.Context(), "", w.parent.manifest.Files, func(_ int, records []byte, _ error) error {
			order += "|"
			return backup.EachRecord(records, func(rec backup.Record) error {
				order += string(rec.Key[:1])
				return nil
			})
		}))
		if order != "|k|ssss|sk" {
			r.t.Fatalf("the files hold %s", order)
		}
	})
}

func TestHalfRestoredClusterIsNotSaved(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		r.cluster.extra = []backup.Record{stringRecord(backup.MarkerDB, backup.MarkerPrefix+"1", 1)}
		w := r.open()
		defer w.Close()
		_, err := w.Save(r.t.Context(), false)
		r.wantError(err, "a restore is unfinished")
		_, err = List(r.t.Context(), r.Options)
		r.wantError(err, "no restore point yet")
	})
}

func TestDamageOfAnyPointIsNamed(t *testing.T) {
	var files map[string][]byte
	simulate(t, nil, func(r *rig) {
		w := r.open()
		r.save(w, true, false, false, true, true, false)
		w.Close()
		files = r.mem.files
	})
	for name, whole := range files {
		if strings.HasPrefix(name, leasesDir) { // only its name matters
			continue
		}
		for _, data := range [][]byte{nil, whole[1:]} {
			simulate(t, files, func(r *rig) {
				ctx := r.t.Context()
				must(r.t, r.mem.put(ctx, name, data))
				name := name
				if data == nil && strings.HasPrefix(name, catalogsDir) {
					name = catalogsDir
				}
				v, err := Verify(ctx, r.Options)
				r.wantError(err, name)
				points, err := List(ctx, r.Options)
				must(r.t, err)
				restorable := 0
				for _, p := range points {
					err := Read(ctx, r.Options, p, func(backup.Record) error { return nil })
					if err == nil {
						restorable++
					} else {
						r.wantError(err, name)
					}
				}
				if len(points) != 6 || restorable != v.Points || restorable < 3 {
					r.t.Fatalf("without %s: %d points are listed, %d verified and %d restorable", name, len(points), v.Points, restorable)
				}
				_, err = Create(ctx, r.Options)
				r.wantError(err, "already holds a backup")
				_, err = r.follow(shortKeep, 12)
				must(r.t, err)
				r.wantRestorable() // the damage is pruned or repaired
			})
		}
	}
}

func TestVerifyWhilePruning(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		w := r.open()
		defer w.Close()
		r.save(w, true, false, true, false, true)
		r.Progress = func(Progress) {
			_, err := w.dest.prune(r.t.Context(), time.Now())
			must(r.t, err)
		}
		if v, err := Verify(r.t.Context(), r.Options); err != nil || v.Points > 3 {
			r.t.Fatalf("%d points are verified: %v", v.Points, err)
		}
	})
}

func TestDestinationHasOneFollowerAndOneCluster(t *testing.T) {
	for _, s := range []Storage{folder(t.TempDir()), &memStorage{files: map[string][]byte{}}} {
		simulate(t, nil, func(r *rig) {
			r.Storage = s
			w := r.open()
			_, err := OpenWriter(r.t.Context(), r.Options)
			r.wantError(err, "another `backup follow`")
			r.save(w, true)
			r.cluster.id = "second"
			_, err = w.Save(r.t.Context(), false)
			r.wantError(err, "another cluster")
			w.Close()
			_, err = r.follow(shortKeep, 1)
			r.wantError(err, "another cluster")
			must(r.t, s.remove(r.t.Context(), manifestName))
			_, err = r.follow(shortKeep, 1)
			r.wantError(err, "another cluster")
		})
	}
}

func TestSuspendedFollowerGivesWay(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		suspended := r.open()
		r.save(suspended, true, true)
		suspended.dest.lock.(*lease).stop()
		wantRefused := func() {
			_, err := suspended.Save(r.t.Context(), false)
			r.wantError(err, "another `backup follow`")
			_, err = suspended.dest.prune(r.t.Context(), time.Now())
			r.wantError(err, "another `backup follow`")
		}
		successor := r.open()
		wantRefused()
		r.save(successor, true)
		successor.Close()
		wantRefused()
		suspended.Close()
		if points, _ := r.wantRestorable(); len(points) != 3 {
			r.t.Fatalf("%d points are left, want 3", len(points))
		}
	})
}

func TestPlainBackupIsListedButNotFollowed(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		s, err := Create(r.t.Context(), r.Options)
		must(r.t, err)
		points, err := List(r.t.Context(), r.Options)
		if err != nil || len(points) != 1 || points[0] != (Point{ID: s.ID, Time: s.Time, Keys: 2, StoredBytes: s.StoredBytes, Full: true}) {
			r.t.Fatalf("%v, %v", points, err)
		}
		r.mem.changed = func(name string) { r.t.Errorf("%s was written", name) }
		_, err = r.follow(shortKeep, 1)
		r.wantError(err, "already holds a backup")
		delete(r.mem.files, manifestName)
		_, err = r.follow(shortKeep, 1)
		r.wantError(err, "part of one")
	})
}

func TestFolderGoesAwayAndReturns(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "mount")
	simulate(t, nil, func(r *rig) {
		r.Storage = folder(dir)
		w := r.open()
		defer w.Close()
		r.save(w, true)
		must(r.t, os.Rename(dir, dir+".away"))
		_, err := w.Save(r.t.Context(), false)
		r.wantError(err, "bring the destination back")
		must(r.t, os.Mkdir(dir, 0o700))
		_, err = w.Save(r.t.Context(), false)
		r.wantError(err, "has disappeared")
		must(r.t, os.RemoveAll(dir))
		must(r.t, os.Rename(dir+".away", dir))
		r.save(w, false)
		if points, _ := r.wantRestorable(); len(points) != 2 || points[1].Full {
			r.t.Fatalf("the chain does not go on: %v", points)
		}
	})
}

func TestLossOfAnyFileBeginsAChain(t *testing.T) {
	for lost := range 6 {
		simulate(t, nil, func(r *rig) {
			w := r.open()
			defer w.Close()
			r.save(w, true, false, false)
			name := w.chain.names[lost]
			must(r.t, r.mem.remove(r.t.Context(), name))
			r.save(w, false, false)
			must(r.t, Read(r.t.Context(), r.Options, w.newest, func(backup.Record) error { return nil }))
			if w.newest.base != 4 || !strings.Contains(r.warnings, name+" is missing") {
				r.t.Errorf("without %s: %+v, warnings: %s", name, w.newest, r.warnings)
			}
		})
	}
}

func TestLargeDestinationIsListedLessOften(t *testing.T) {
	s := &memStorage{files: map[string][]byte{}}
	for i := range 2 * namesPerPoint {
		s.files[fmt.Sprint(dataDir, i)] = nil
	}
	var v inventory
	for range 6 {
		must(t, v.check(t.Context(), s))
	}
	if s.requests != 4 {
		t.Errorf("6 checks made %d listings, want 4", s.requests)
	}
}

// hungLock is the lock of a destination that does not answer.
type hungLock struct{ lock }

func (hungLock) guard(ctx context.Context, _ func(context.Context) error) error {
	wake.Sleep(ctx, time.Minute)
	return errOutage
}

func TestWaitsForTheDestinationAreReported(t *testing.T) {
	simulate(t, map[string][]byte{leasesDir + "000000000009-killed": nil}, func(r *rig) {
		r.Note = r.Warn
		w := r.open()
		defer w.Close()
		w.dest.lock = hungLock{w.dest.lock}
		_, err := w.Save(r.t.Context(), true)
		r.wantError(err, "outage")
		if !strings.Contains(r.warnings, "lease") || !strings.Contains(r.warnings, "slow or down") {
			r.t.Errorf("warnings: %s", r.warnings)
		}
	})
}
