package archive

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
)

// readHooked calls before ahead of each read or listing, and fails it with its error.
type readHooked struct {
	Storage
	before func(name string) error
}

func (s readHooked) get(ctx context.Context, name string, limit int64) ([]byte, error) {
	if err := s.before(name); err != nil {
		return nil, err
	}
	return s.Storage.get(ctx, name, limit)
}

func (s readHooked) list(ctx context.Context, dir string) ([]string, error) {
	if err := s.before(dir); err != nil {
		return nil, err
	}
	return s.Storage.list(ctx, dir)
}

// withoutFiles returns options that cannot read the files with a prefix once broken is set.
func withoutFiles(o Options, prefix string, broken *atomic.Bool) Options {
	o.Storage = readHooked{o.Storage, func(name string) error {
		if broken.Load() && strings.HasPrefix(name, prefix) {
			return syscall.EACCES
		}
		return nil
	}}
	return o
}

func TestForgottenDestinationConfirmsNothing(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		_, err := Forget(s.ctx, s.east)
		must(s.t, err)
		defer s.startFollow(s.east)()

		first := s.east.Storage
		s.east.Storage = &memStorage{files: map[string][]byte{}}
		s.west.Storage = s.east.Storage
		_, err = Demote(s.ctx, s.west, true)
		must(s.t, err)
		s.followBoth()
		s.forced = true
		s.promoteWith(s.west, true)
		s.bootEast()
		s.wantOpen(s.primary)
		if h, err := readHead(s.ctx, first); err != nil || h.Cluster != "east" || h.Term == 0 {
			s.t.Errorf("the first destination has no term of the old primary: %+v, %v", h.Owner, err)
		}
	})
}

// No follower runs at the first destination while the standby leaves it.
func TestStaleRegistrationConfirmsNothing(t *testing.T) {
	for _, forgets := range []bool{false, true} {
		withRegisteredStandby(t, func(s *twoSites) {
			first := s.east
			if forgets {
				_, err := Forget(s.ctx, s.east)
				must(s.t, err)
			}
			s.east.Storage = &memStorage{files: map[string][]byte{}}
			s.west.Storage = s.east.Storage
			_, err := Demote(s.ctx, s.west, true)
			must(s.t, err)
			s.followBoth()
			s.forced = true
			s.promoteWith(s.west, true)
			s.bootEast()
			_, err = Promote(s.ctx, first, false)
			s.wantError(err, "not the standby's destination")
			defer s.startFollow(first)()
			s.wantOpen(s.primary)
		})
	}
}

func TestPrimaryIsConfirmedAtItsNewDestination(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		first := s.east
		s.east.Storage = &memStorage{files: map[string][]byte{}}
		s.west.Storage = s.east.Storage
		_, err := Demote(s.ctx, s.west, true)
		must(s.t, err)
		s.followBoth()
		s.startFollow(first)()
		s.bootEast()
		defer s.startFollow(s.east)()
		s.wantOpen(s.primary, 0, 1, 2, 3)
	})
}

// In a folder, a forced promotion would otherwise be faster than a ticket expires.
func TestConfirmationThatStallsOpensNothing(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		s.bootEast()
		s.forced = true
		stalled, err := s.east.readSite(s.ctx)
		must(s.t, err)
		err = stalled.open(s.ctx, stalled.Shards.Confirm(), func(context.Context) error {
			s.promoteWith(s.west, true)
			return nil
		})
		if !isTransient(err) {
			s.t.Errorf("the confirmation got %v", err)
		}
		s.wantOpen(s.primary)
	})
}

func TestSlowDestinationConfirms(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		s.bootEast()
		slow := s.east
		slow.Storage = readHooked{s.east.Storage, func(string) error {
			wake.Sleep(s.ctx, 3*time.Second)
			return nil
		}}
		_, err := slow.readSiteToFollow(s.ctx)
		must(s.t, err)
		s.wantOpen(s.primary, 0, 1, 2, 3)
	})
}

func TestSwitchoverRegistersTheOldPrimary(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		must(s.t, s.saveFinal())
		s.settleEast()
		s.promoteWith(s.west, false)
		s.locked(func() {
			for _, g := range s.standby.groups {
				s.standby.boot(g)
			}
		})
		s.wantOpen(s.standby)
		defer s.startFollow(s.west)()
		s.wantOpen(s.standby, 0, 1, 2, 3)
	})
}

func TestConfirmationFromBeforeARestartOpensNothing(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		s.bootEast()
		stalled, err := s.east.readSite(s.ctx)
		must(s.t, err)
		s.forced = true
		s.promoteWith(s.west, true)
		s.bootEast()
		_ = stalled.change(s.ctx, stalled.Shards.Confirm(), nil)
		s.wantOpen(s.primary)
	})
}

func TestReplacedPrimaryClosesDuringAPause(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		ctx, cancel := context.WithCancel(s.ctx)
		ended := make(chan error)
		o := s.east
		o.Warn = func(string) {}
		o.Note = o.Warn
		go func() { ended <- Follow(ctx, o, Schedule{Every: time.Hour, Keep: 24 * time.Hour}, func(Point) {}) }()
		wake.Sleep(s.ctx, time.Minute)
		s.locked(func() { s.forced = true })
		s.promoteWith(s.west, true)
		s.wantOpen(s.primary)
		cancel()
		must(s.t, <-ended)
	})
}

func TestReplacedPrimaryClosesDuringAPoint(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		resume := make(chan struct{})
		s.incr()
		defer s.startFollow(stalling(s.east, dataDir, func() { <-resume }))()
		defer close(resume)
		s.locked(func() { s.forced = true })
		s.promoteWith(s.west, true)
		s.wantOpen(s.primary)
	})
}

func TestPrimaryIsConfirmedWhileAPointCannotBeListed(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		full := s.east
		full.Storage = hooked{s.east.Storage, func(name string, _ []byte) error {
			if strings.HasPrefix(name, pointsDir) {
				return syscall.ENOSPC
			}
			return nil
		}}
		defer s.startFollow(full)()
		s.bootEast()
		s.wantOpen(s.primary, 0, 1, 2, 3)
	})
}

func TestReplacedPrimaryIsToldToDiscard(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		s.forced = true
		s.promoteWith(s.west, true)
		s.bootEast()
		_, err := Promote(s.ctx, s.east, false)
		s.wantError(err, "--discard")
		_, err = Demote(s.ctx, s.east, false)
		s.wantError(err, "--discard")
		if states := s.primary.states(); !states.Unconfirmed() {
			s.t.Errorf("the old primary is at %+v", states)
		}
	})
}

func TestMoveAcrossARestartOpensNoShard(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		c := s.primary
		s.bootEast()
		s.locked(func() { c.move(0, shard.GID(len(c.groups))) })
		s.wantOpen(c)
		defer s.startFollow(s.east)()
		s.wantOpen(c, 0, 1, 2, 3)
	})
}

func TestStandbyThatDoesNotFitStaysUnregistered(t *testing.T) {
	withTwoSites(t, func(s *twoSites) {
		s.startFollow(s.east)()
		site, err := s.west.readSite(s.ctx)
		must(s.t, err)
		h, err := readHead(s.ctx, s.west.Storage)
		must(s.t, err)
		for _, shards := range []int{2 * simShards, simShards} {
			h.newest.Shards = shards
			must(s.t, new(registrar).register(s.ctx, site, h))
			if own, _, err := site.listRegistrations(s.ctx); err != nil || (len(own) > 0) != (shards == simShards) {
				s.t.Errorf("with a primary of %d shards, the registrations are %q, %v", shards, own, err)
			}
		}
	})
}

func TestIdleStandbyRarelyListsRegistrations(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		var looks atomic.Int64
		counted := s.west
		counted.Storage = readHooked{s.west.Storage, func(name string) error {
			if name == standbysDir {
				looks.Add(1)
			}
			return nil
		}}
		stopPrimary := s.startFollow(s.east)
		defer s.startFollow(counted)()
		stopPrimary()
		looks.Store(0)
		wake.Sleep(s.ctx, 2*time.Minute)
		if n := looks.Load(); n != 2 {
			s.t.Errorf("once accepted, it has looked %d times in 120 s", n)
		}
	})
}

func TestFollowerThatKeepsFailingGivesWay(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		var first, second atomic.Bool
		defer s.startFollow(s.east)()
		defer s.startFollow(withoutFiles(s.west, pointsDir, &first))()
		defer s.startFollow(withoutFiles(s.west, pointsDir, &second))()
		first.Store(true)
		wake.Sleep(s.ctx, time.Minute)
		s.locked(func() {
			if own := s.standby.states().Oldest(); own.Time < logTime()-10_000 || s.standby.problem != "" {
				s.t.Errorf("the standby stays at %+v: %s", own, s.standby.problem)
			}
		})

		second.Store(true)
		for range 60 {
			wake.Sleep(s.ctx, 3*time.Second)
			s.locked(func() {
				if s.standby.problem == "" {
					s.t.Error("all followers fail, and the standby does not say why")
				}
			})
		}
	})
}

// hangingFolder calls hang within each write and read, since time stands still in a test while a system call lasts.
type hangingFolder struct {
	folder
	hang func(call string)
}

func (f hangingFolder) put(ctx context.Context, name string, data []byte) error {
	defer watchCall(ctx)()
	f.hang("write " + name)
	return f.folder.put(ctx, name, data)
}

func (f hangingFolder) get(ctx context.Context, name string, limit int64) ([]byte, error) {
	defer watchCall(ctx)()
	f.hang("read " + name)
	return f.folder.get(ctx, name, limit)
}

// The first follower of a site hangs in one call of a folder, and all its other calls work.
func TestFollowerThatHangsGivesWay(t *testing.T) {
	for _, call := range []string{"write " + dataDir, "write " + pointsDir, "write " + manifestName, "read " + dataDir} {
		dir := folder(t.TempDir())
		withTwoSites(t, func(s *twoSites) {
			s.east.Storage = dir
			s.west.Storage = dir
			var armed atomic.Bool
			resume := make(chan struct{})
			hanging := hangingFolder{dir, func(made string) {
				if strings.HasPrefix(made, call) && armed.CompareAndSwap(true, false) {
					<-resume
				}
			}}
			east, west := s.east, s.west
			east.Storage = hanging
			west.Storage = hanging
			for _, o := range []Options{east, west, s.east, s.west} {
				defer s.startFollow(o)()
			}
			wantCurrent := func() {
				s.incr()
				wake.Sleep(s.ctx, 45*time.Second)
				s.locked(func() {
					if own := s.standby.states().Oldest(); armed.Load() || own.Time < logTime()-10_000 {
						s.t.Errorf("with a hang in %s, the standby stays at %+v", call, own)
					}
				})
			}
			armed.Store(true)
			wantCurrent()
			close(resume)
			wantCurrent()
			s.wantVerified(s.east)
		})
	}
}

func TestSlowDemotionOfAnEmptyClusterNamesNoFollower(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		w := &standbyWorld{t: r.t, Rand: rand.New(rand.NewPCG(0, 3)), mem: r.mem, reached: testsize.Reached{}}
		w.begin()
		defer w.stop()
		r.Post = func(ctx context.Context, path string, in, out any) error {
			wake.Sleep(ctx, slowDestination)
			return w.standby.post(ctx, path, in, out)
		}
		_, err := Demote(w.ctx, r.Options, false)
		if err != nil || r.notes != "" {
			r.t.Errorf("got %v, and the notes %q", err, r.notes)
		}
	})
}
