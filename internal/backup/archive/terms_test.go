package archive

import (
	"context"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/wake"
	"shardkv/internal/standby"
	"shardkv/internal/version"
)

// hooked calls before ahead of each write, and fails it with its error.
type hooked struct {
	Storage
	before func(name string, data []byte) error
}

func (s hooked) put(ctx context.Context, name string, data []byte) error {
	if err := s.before(name, data); err != nil {
		return err
	}
	return s.Storage.put(context.WithoutCancel(ctx), name, data)
}

// stalling returns options whose first write of a file with a prefix lasts as long as meanwhile does.
func stalling(o Options, prefix string, meanwhile func()) Options {
	done := false
	o.Storage = hooked{o.Storage, func(name string, _ []byte) error {
		if !done && strings.HasPrefix(name, prefix) {
			done = true
			meanwhile()
		}
		return nil
	}}
	return o
}

// withRegisteredStandby runs a test in a folder and in a bucket. The standby has a point, and no follower runs.
func withRegisteredStandby(t *testing.T, test func(s *twoSites)) {
	for _, storage := range []Storage{folder(t.TempDir()), &memStorage{files: map[string][]byte{}}} {
		withTwoSites(t, func(s *twoSites) {
			s.east.Storage = storage
			s.west.Storage = storage
			s.followBoth()
			if !s.primary.states().Registered() {
				s.t.Fatalf("the primary is at %+v", s.primary.states())
			}
			test(s)
		})
	}
}

func (s *twoSites) followBoth() {
	defer s.startFollow(s.east)()
	defer s.startFollow(s.west)()
}

func (s *twoSites) wantVerified(o Options) {
	s.t.Helper()
	_, err := Verify(s.ctx, o)
	must(s.t, err)
}

func (s *twoSites) newestPoint() manifest {
	h, err := listHead(s.ctx, s.east.Storage)
	must(s.t, err)
	return h.newest
}

func (s *twoSites) bootEast() {
	s.locked(func() {
		for _, g := range s.primary.groups {
			s.primary.boot(g)
		}
	})
}

func TestStalledWriteUndoesNoPromotion(t *testing.T) {
	for _, file := range []string{dataDir, pointsDir, "the catalog"} {
		withRegisteredStandby(t, func(s *twoSites) {
			s.forced = true
			prefix := file
			if file == "the catalog" {
				prefix = map[bool]string{true: manifestName, false: catalogsDir}[s.east.Storage.overwrites()]
			}
			armed := s.east
			storage := &struct{ Storage }{s.east.Storage}
			armed.Storage = storage
			writer, err := OpenWriter(s.ctx, armed)
			must(s.t, err)
			s.save(writer, false)
			storage.Storage = stalling(s.east, prefix, func() {
				s.promoteWith(s.west, true)
				s.savePoints(s.west, 2)
			}).Storage
			s.incr()
			_, _ = writer.Save(s.ctx, false)
			writer.Close()

			before := s.newestPoint()
			s.followBoth()
			s.wantOpen(s.primary)
			if after := s.newestPoint(); after.Cluster != "west" || after.Number <= before.Number {
				s.t.Errorf("after a stall in %s, the new primary saves no points: %+v", file, after.lineage)
			}
			s.wantVerified(s.west)
		})
	}
}

func (s *twoSites) promoteWith(o Options, force bool) {
	s.t.Helper()
	_, err := Promote(s.ctx, o, force)
	must(s.t, err)
}

// The demotion is given up while the final point is being listed.
func TestLateFinalPointOpensNoSecondSite(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		writer := s.markFinal(stalling(s.east, pointsDir, func() { s.promoteWith(s.east, true) }))
		_, _ = writer.Save(s.ctx, false)
		writer.Close()
		_, err := Promote(s.ctx, s.west, false)
		s.wantError(err, "no final point")
	})
}

func TestLateTermOutranksNoLaterOne(t *testing.T) {
	for _, stalledWrite := range []int{1, 2} { // the claim, and the term
		withRegisteredStandby(t, func(s *twoSites) {
			must(s.t, s.saveFinal())
			s.settleEast()
			writes := 0
			late := s.west
			late.Storage = hooked{s.west.Storage, func(name string, _ []byte) error {
				if strings.HasPrefix(name, termsDir) {
					if writes++; writes == stalledWrite {
						s.promoteWith(s.east, true)
					}
				}
				return nil
			}}
			_, err := Promote(s.ctx, late, false)
			s.wantError(err, "another `backup follow`")
			defer s.startFollow(s.east)()
			s.wantOpen(s.primary, 0, 1, 2, 3)
			s.wantOpen(s.standby)
		})
	}
}

func TestStandbySkipsThePointOfAStalledFollower(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		var successor *Writer
		stalled, err := OpenWriter(s.ctx, stalling(s.east, pointsDir, func() {
			dest, newest, err := openDestination(s.ctx, s.east.Storage, true)
			must(s.t, err)
			successor = &Writer{o: s.east, dest: dest, newest: newest}
			must(s.t, successor.resume(s.ctx))
		}))
		must(s.t, err)
		s.incr()
		_, err = stalled.Save(s.ctx, false)
		stalled.Close()
		defer successor.Close()
		if err == nil {
			s.t.Error("the stalled follower has not noticed its successor")
		}
		must(s.t, s.applyPoints(s.west))
		s.save(successor, make([]bool, 2*smallRequests)...) // so many that the standby lists them
		must(s.t, s.applyPoints(s.west))
		if own := s.standby.states().Oldest(); own.ID != successor.newest.ID {
			s.t.Errorf("the standby is at %+v, and the primary at %+v", own, successor.newest)
		}
		s.wantVerified(s.east)
	})
}

func TestFollowerTakesOverAFolderFromOneThatHasStalled(t *testing.T) {
	dir := folder(t.TempDir())
	simulate(t, nil, func(r *rig) {
		r.Storage = dir
		stalled := r.open()
		defer stalled.Close()
		r.save(stalled, true)
		start := time.Now()
		time.AfterFunc(time.Minute, stalled.dest.lock.(*fileLock).stop)
		_, err := r.follow(longKeep, 2)
		must(r.t, err)
		if took := time.Since(start); took < time.Minute || strings.Count(r.notes, "waits to take over") != 1 {
			r.t.Errorf("it took over after %v\n%s", took, r.notes)
		}
		_, err = stalled.Save(r.t.Context(), false)
		r.wantError(err, "another `backup follow`")
	})
}

func TestFollowerOfTheLastReleaseKeepsAFolder(t *testing.T) {
	dir := folder(t.TempDir())
	file, err := os.Create(dir.path(lockName))
	must(t, err)
	defer file.Close()
	must(t, file.Truncate(512))
	must(t, syscall.Flock(int(file.Fd()), syscall.LOCK_EX))
	simulate(t, nil, func(r *rig) {
		_, err := dir.lock(r.t.Context(), false)
		r.wantError(err, "another `backup follow`")
	})
}

// In each case the first follower of a site runs on, and only another host can do the work.
func TestFollowerThatIsCutOffGivesWay(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		cutOff := make(chan struct{})
		isCutOff := func() bool {
			select {
			case <-cutOff:
				return true
			default:
				return false
			}
		}
		withoutCluster := s.east
		withoutCluster.Post = func(ctx context.Context, path string, in, out any) error {
			if isCutOff() {
				return Transient{Err: errOutage}
			}
			return s.east.Post(ctx, path, in, out)
		}
		withoutDestination := s.west
		withoutDestination.Storage = unmounted{s.west.Storage, isCutOff}
		for _, o := range []Options{withoutCluster, withoutDestination, s.east, s.west} {
			defer s.startFollow(o)()
		}
		close(cutOff)
		since := logTime()
		wake.Sleep(s.ctx, 2*time.Minute)
		s.locked(func() {
			if own := s.standby.states().Oldest(); own.Time < since+time.Minute.Milliseconds() {
				s.t.Errorf("the standby stays at %+v", own)
			}
		})
	})
}

type unmounted struct {
	Storage
	gone func() bool
}

func (s unmounted) present() Storage {
	if s.gone() {
		return &memStorage{}
	}
	return s.Storage
}

func (s unmounted) list(ctx context.Context, dir string) ([]string, error) {
	return s.present().list(ctx, dir)
}

func (s unmounted) first(ctx context.Context, dir string) (string, error) {
	return s.present().first(ctx, dir)
}

func (s unmounted) get(ctx context.Context, name string, limit int64) ([]byte, error) {
	return s.present().get(ctx, name, limit)
}

func TestForcedWayBackIgnoresClocks(t *testing.T) {
	for _, v := range []version.Cluster{version.V8, version.V9} {
		withTwoSites(t, func(s *twoSites) {
			s.primary.version = v
			s.primary.ahead = 5 * time.Minute
			s.followBoth()
			must(s.t, s.saveFinal())
			s.settleEast()
			s.promoteWith(s.west, false)
			s.followBoth()
			s.forced = true
			s.promoteWith(s.east, true)
			defer s.startFollow(s.west)()
			s.wantOpen(s.standby)
		})
	}
}

func TestOpeningAsIsAfterTheSuccessorStaysOpen(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		must(s.t, s.saveFinal())
		s.settleEast()
		s.promoteWith(s.west, false)
		s.followBoth()
		s.forced = true
		_, err := PromoteAsIs(s.ctx, s.east)
		must(s.t, err)
		s.wantError(Follow(s.ctx, s.east, longKeep, func(Point) {}), "another cluster")
		s.wantOpen(s.primary, 0, 1, 2, 3)
	})
}

func TestReplacedPrimaryDoesNotOpenAsIs(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		s.forced = true
		s.promoteWith(s.west, true)
		s.followBoth()
		_, err := PromoteAsIs(s.ctx, s.east)
		s.wantError(err, "--discard")
		s.wantOpen(s.primary)
	})
}

func TestNewFilesWaitForBothSites(t *testing.T) {
	for _, old := range []string{"east", "west"} {
		withTwoSites(t, func(s *twoSites) {
			map[string]*simCluster{"east": s.primary, "west": s.standby}[old].version = version.V8
			s.followBoth()
			must(s.t, s.saveFinal())
			s.settleEast()
			s.promoteWith(s.west, false)
			s.followBoth()
			names, err := s.east.Storage.list(s.ctx, "")
			must(s.t, err)
			c, err := readCatalog(s.ctx, s.east.Storage)
			if err != nil || c.Version > withCopies || slices.Contains(names, termsDir) || slices.Contains(names, standbysDir) {
				s.t.Errorf("with %s at version 8: format %d, %q, %v", old, c.Version, names, err)
			}
		})
	}
}

func TestPromotionNeedsNoRoom(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		s.forced = true
		full := s.west
		full.Storage = hooked{s.west.Storage, func(name string, data []byte) error {
			if len(data) > 0 && !strings.HasPrefix(name, leasesDir) {
				return syscall.ENOSPC
			}
			return nil
		}}
		s.promoteWith(full, true)
		s.wantOpen(s.standby, 0, 1, 2, 3)
		s.followBoth()
		s.wantOpen(s.primary)
		if newest := s.newestPoint(); newest.Cluster != "west" {
			s.t.Errorf("with room again, the newest point is %+v", newest.lineage)
		}
		s.wantVerified(s.west)
	})
}

func TestOnlyTheStandbysDestinationConfirms(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		second := s.east
		second.Storage = &memStorage{files: map[string][]byte{}}
		defer s.startFollow(second)()
		s.bootEast()
		s.wantOpen(s.primary)
		defer s.startFollow(s.east)()
		s.wantOpen(s.primary, 0, 1, 2, 3)
	})
}

func TestOpenAndForget(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		for _, command := range []func(context.Context, Options) (bool, error){OpenUnconfirmed, Forget} {
			_, err := command(s.ctx, s.west)
			s.wantError(err, "no primary")
			s.bootEast()
			s.wantOpen(s.primary)
			for _, want := range []bool{true, false} {
				if changed, err := command(s.ctx, s.east); err != nil || changed != want {
					s.t.Errorf("got %v, %v; want %v", changed, err, want)
				}
			}
			s.wantOpen(s.primary, 0, 1, 2, 3)
		}
		s.startFollow(s.east)()
		s.bootEast()
		s.wantOpen(s.primary, 0, 1, 2, 3)

		s.followBoth() // A standby that still runs registers again.
		var site backup.Site
		must(s.t, s.east.Post(s.ctx, backup.PathRole, backup.RoleRequest{}, &site))
		if !site.Shards.Registered() || site.Shards.Role() != standby.Primary {
			s.t.Errorf("the primary is at %+v", site.Shards)
		}
	})
}
