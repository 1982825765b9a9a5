package archive

import (
	"context"
	"strings"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/wake"
	"shardkv/internal/standby"
)

// slowed returns options whose reads of the destination take 2 s each, except those of its lock.
func (s *twoSites) slowed(o Options) Options {
	o.Storage = readHooked{o.Storage, func(name string) error {
		if !strings.HasPrefix(name, leasesDir) {
			wake.Sleep(s.ctx, 2*time.Second)
		}
		return nil
	}}
	return o
}

func TestPromotionOutlastsASlowDestination(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		s.bootEast()
		s.promoteWith(s.slowed(s.east), false)
		s.wantOpen(s.primary, 0, 1, 2, 3)
		must(s.t, s.saveFinal())
		s.settleEast()
		s.promoteWith(s.slowed(s.west), false)
		s.wantOpen(s.standby, 0, 1, 2, 3)
	})
}

func TestLongPromotionRepeatsALateOpening(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		must(s.t, s.saveFinal())
		s.settleEast()
		stalled := false
		late := s.west
		late.Post = func(ctx context.Context, path string, in, out any) error {
			if req, ok := in.(backup.RoleRequest); ok && req.ConfirmsNodes() && !stalled {
				stalled = true
				wake.Sleep(ctx, 2*loadTimeout)
			}
			return s.west.Post(ctx, path, in, out)
		}
		s.promoteWith(late, false)
		s.wantOpen(s.standby, 0, 1, 2, 3)
	})
}

func TestRegistrationBeforeThePrimaryFollowsIsSoonAccepted(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		s.forced = true
		s.promoteWith(s.west, true)
		_, err := Demote(s.ctx, s.east, true)
		must(s.t, err)
		defer s.startFollow(s.east)()
		wake.Sleep(s.ctx, 2*registrationPoll)
		defer s.startFollow(s.west)()
		s.locked(func() {
			if states := s.standby.states(); !states.Registered() {
				s.t.Errorf("after 10 s the new primary is at %+v", states)
			}
		})
	})
}

func TestHalfRegistrationIsCompleted(t *testing.T) {
	const elsewhere standby.Registration = 1
	for other, want := range map[standby.Registration]bool{standby.Unregistered: true, elsewhere: false} {
		withRegisteredStandby(t, func(s *twoSites) {
			site, err := s.east.readSite(s.ctx)
			must(s.t, err)
			here := site.Shards[0].Registration
			half := site.Shards.Register(here)
			half[1].Registration = other
			must(s.t, site.change(s.ctx, half, nil))
			s.startFollow(s.east)()
			if states := s.primary.states(); states.RegisteredAt(here) != want {
				s.t.Errorf("the primary is at %+v", states)
			}
		})
	}
}

// The first follower hangs in the write of its claim or its term, and another begins the first term meanwhile.
func TestLateWriteKeepsTheIDOfADestination(t *testing.T) {
	for range 10 { // A claim's name is random.
		for _, stalledWrite := range []int{1, 2} {
			withTwoSites(t, func(s *twoSites) {
				s.savePoints(s.east, 1)
				var id standby.Registration
				writes := 0
				late, newest, err := openDestination(s.ctx, hooked{s.east.Storage, func(name string, _ []byte) error {
					if !strings.HasPrefix(name, termsDir) {
						return nil
					}
					if writes++; writes == stalledWrite {
						successor, newest, err := openDestination(s.ctx, s.east.Storage, true)
						must(s.t, err)
						defer successor.lock.release()
						must(s.t, successor.beginTerm(s.ctx, "east", newest))
						id = successor.id()
					}
					return nil
				}}, false)
				must(s.t, err)
				defer late.lock.release()
				_ = late.beginTerm(s.ctx, "east", newest)
				if h, err := readHead(s.ctx, s.east.Storage); err != nil || id == 0 || h.Destination != id {
					s.t.Errorf("the id was %x and is %x: %v", id, h.Destination, err)
				}
			})
		}
	}
}

func TestOnlyTheStandbysDestinationEndsADemotion(t *testing.T) {
	withRegisteredStandby(t, func(s *twoSites) {
		second := s.east
		second.Storage = &memStorage{files: map[string][]byte{}}
		s.savePoints(second, 1)
		s.markFinal(s.east).Close()
		s.forced = true
		s.promoteWith(s.west, true)
		_, err := Promote(s.ctx, second, false)
		s.wantError(err, "not the standby's destination")
		s.wantError(err, "--as-is")
		s.wantOpen(s.primary)
	})
}
