package archive

import (
	"context"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/backup"
	"shardkv/internal/logtime"
)

// correctClocks changes the standby's offset, by too little to change any expiry, and restarts its groups.
func (s *twoSites) correctClocks() {
	s.locked(func() {
		for _, g := range s.standby.groups {
			g.step(machine.EncodeSetOffset(logTime(), logtime.Offset{Num: 1}))
			s.standby.restart(g)
		}
	})
}

// interruptRun leaves the standby in the middle of a new point.
func (s *twoSites) interruptRun() {
	s.savePoints(s.east, 1)
	killed := s.west
	killed.Post = func(ctx context.Context, path string, in, out any) error {
		if path == backup.PathApply {
			return errOutage
		}
		return s.west.Post(ctx, path, in, out)
	}
	s.wantError(s.applyPoints(killed), errOutage.Error())
}

func TestCorrectedStandbyReportsWhatItHolds(t *testing.T) {
	for _, halfApplied := range []bool{false, true} {
		withTwoSites(t, func(s *twoSites) {
			s.savePoints(s.east, 1)
			must(s.t, s.applyPoints(s.west))
			if halfApplied {
				s.interruptRun()
			}
			point := pointTime(s.standby.states().Oldest())
			s.correctClocks()
			p, err := PromoteAsIs(s.ctx, s.west)
			if err != nil || p.HalfApplied != halfApplied || !p.Point.Equal(point) {
				s.t.Errorf("got %+v, %v; want the point of %v, and half applied %v", p, err, point, halfApplied)
			}
		})
	}
}

func TestCorrectedStandbyReloadsOnce(t *testing.T) {
	for _, halfApplied := range []bool{false, true} {
		withTwoSites(t, func(s *twoSites) {
			s.savePoints(s.east, 1)
			must(s.t, s.applyPoints(s.west))
			if halfApplied {
				s.interruptRun()
			}
			s.correctClocks()
			s.notes = ""
			must(s.t, s.applyPoints(s.west))
			must(s.t, s.applyPoints(s.west))
			all := s.standby.states()
			if strings.Count(s.notes, "applied") != 1 || !all.Whole() || all.Base() != all.Newest() {
				s.t.Errorf("the standby is at %+v after\n%s", all, s.notes)
			}
		})
	}
}

func TestCorrectedStandbyRefusesOtherPoints(t *testing.T) {
	withTwoSites(t, func(s *twoSites) {
		second := s.east
		second.Storage = &memStorage{files: map[string][]byte{}}
		s.savePoints(second, 1)
		s.savePoints(s.east, 2)
		must(s.t, s.applyPoints(s.west))
		s.correctClocks()
		second.Post = s.west.Post
		s.wantError(s.applyPoints(second), "do not continue")
	})
}
