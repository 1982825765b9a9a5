package archive

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/internal/standby"
)

// cutShort lets the first change that is wanted reach only so many shards. The others get it when late is called.
func (s *twoSites) cutShort(c *simCluster, reached int, wanted func(standby.Shards) bool) (o Options, late func()) {
	var rest []shardCommand
	o = s.Options
	o.Post = func(ctx context.Context, path string, in, out any) error {
		req, _ := in.(backup.RoleRequest)
		if req.Next == nil || rest != nil || !wanted(req.Next) {
			return c.post(ctx, path, in, out)
		}
		for id := range shard.ID(simShards) {
			rest = append(rest, shardCommand{id, req.Command(id)})
		}
		s.locked(func() { must(s.t, c.execute(rest[:reached])) })
		return errOutage
	}
	return o, func() { s.locked(func() { _ = c.execute(rest[reached:]) }) }
}

func TestLateFinishCostsNoKey(t *testing.T) {
	withTwoSites(t, func(s *twoSites) {
		writer, err := OpenWriter(s.ctx, s.east)
		must(s.t, err)
		defer writer.Close()
		for i := range 20 {
			cmd := s.command("SET key" + strings.Repeat("x", i) + " #")
			s.primary.send(s.primary.batch(s.primary.config.Map().Of(cmd.Args[0]), cmd))
		}
		s.save(writer, true)
		must(s.t, s.applyPoints(s.west))
		s.primary.move(0, 2) // The next point replaces this shard.
		s.save(writer, false)

		inDoubt, finishLate := s.cutShort(s.standby, simShards-1, standby.Shards.Whole)
		s.wantError(s.applyPoints(inDoubt), errOutage.Error())
		overtaken, _ := s.cutShort(s.standby, simShards-1, func(standby.Shards) bool { return true })
		s.wantError(s.applyPoints(overtaken), errOutage.Error())
		finishLate()
		must(s.t, s.applyPoints(s.west))
		if states := s.standby.states(); !states.Whole() {
			s.t.Errorf("the standby stays at %+v", states)
		}
		s.compare(s.standby, s.standby.states().Oldest())
	})
}

// saveFinal demotes the primary and saves its final point. The shards have yet to settle.
func (s *twoSites) saveFinal() error {
	writer := s.markFinal(s.east)
	defer writer.Close()
	_, err := writer.Save(s.ctx, false)
	return err
}

func (s *twoSites) settleEast() {
	site, err := s.east.readSite(s.ctx)
	must(s.t, err)
	must(s.t, site.settle(s.ctx))
}

func TestFinalPointCountsWithoutTheCatalog(t *testing.T) {
	for _, site := range []string{"east", "west"} {
		withTwoSites(t, func(s *twoSites) {
			s.savePoints(s.east, 1)
			s.rig.mem.changed = func(name string) {
				if strings.HasPrefix(name, pointsDir) {
					s.rig.mem.refuses = func(string, []byte) bool { return true }
				}
			}
			s.wantError(s.saveFinal(), "access denied")
			s.rig.mem.changed = nil
			s.rig.mem.refuses = nil
			s.settleEast()
			if err := s.applyPoints(s.east); err != nil {
				s.t.Errorf("the old primary cannot follow: %v", err)
			}
			p, err := Promote(s.ctx, map[string]Options{"east": s.east, "west": s.west}[site], false)
			if err != nil || p.WritesLost {
				s.t.Errorf("promote at %s: %+v, %v", site, p, err)
			}
		})
	}
}

// startFollow runs Follow until stop returns.
func (s *twoSites) startFollow(o Options) (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	done := make(chan struct{})
	o.Warn = func(string) {}
	o.Note = o.Warn
	go func() {
		defer close(done)
		_ = Follow(ctx, o, Schedule{Every: time.Second, Keep: time.Hour}, func(Point) {})
	}()
	wake.Sleep(s.ctx, 10*time.Second)
	return func() {
		cancel()
		<-done
	}
}

// wantOpen lets a minute pass, and then compares the shards that are open.
func (s *twoSites) wantOpen(c *simCluster, want ...int) {
	s.t.Helper()
	wake.Sleep(s.ctx, time.Minute)
	var open []int
	s.locked(func() {
		for id, state := range c.states() {
			if !state.Closed() {
				open = append(open, id)
			}
		}
	})
	if !slices.Equal(open, want) {
		s.t.Errorf("%s has the shards %v open, want %v", c.id, open, want)
	}
}

func TestOldPrimaryClosesWithAGroupDown(t *testing.T) {
	for _, restart := range []bool{false, true} {
		withTwoSites(t, func(s *twoSites) {
			s.forced = true
			stop := s.startFollow(s.east)
			s.locked(func() { s.primary.down = 2 })
			s.wantOpen(s.primary, 0, 1, 2, 3)
			if restart {
				stop()
			}
			_, err := Promote(s.ctx, s.west, true)
			must(s.t, err)
			if restart {
				stop = s.startFollow(s.east)
			}
			defer stop()
			s.wantOpen(s.primary, 1, 3)
			s.locked(func() { s.primary.down = 0 })
			s.wantOpen(s.primary)
		})
	}
}

func TestDiscardClosesTheGroupsThatAnswer(t *testing.T) {
	withTwoSites(t, func(s *twoSites) {
		s.primary.down = 2
		_, err := Demote(s.ctx, s.east, true)
		s.wantError(err, errOutage.Error())
		s.wantOpen(s.primary, 1, 3)
	})
}

func TestLostShardOfAStandbyIsClosed(t *testing.T) {
	for _, closer := range []func(*twoSites){
		func(s *twoSites) { s.demote(s.standby, false) },
		func(s *twoSites) { s.wantError(s.applyPoints(s.west), "no restore point") },
	} {
		withTwoSites(t, func(s *twoSites) {
			s.standby.groups[2] = newSimCluster(s.standbyWorld, "new", 2).groups[2]
			s.wantOpen(s.standby, 1, 3)
			closer(s)
			s.wantOpen(s.standby)
		})
	}
}

func TestRepeatedPromotionReportsTheSame(t *testing.T) {
	opens := func(next standby.Shards) bool { return !next.AnyClosed() }
	for _, lost := range []bool{true, false} {
		for opened := range 2 {
			withTwoSites(t, func(s *twoSites) {
				s.forced = lost
				s.savePoints(s.east, 1)
				if !lost {
					must(s.t, s.saveFinal())
				}
				h, err := readHead(s.ctx, s.rig.mem)
				must(s.t, err)
				for _, reached := range []int{0, opened} {
					interrupted, _ := s.cutShort(s.standby, reached, opens)
					_, err := Promote(s.ctx, interrupted, lost)
					s.wantError(err, errOutage.Error())
				}
				p, err := Promote(s.ctx, s.west, lost)
				if err != nil || p.WritesLost != lost || !p.Point.Equal(h.newest.Time) {
					s.t.Errorf("with %d shards open: %+v, %v; want the point of %v, and a loss: %v", opened, p, err, h.newest.Time, lost)
				}
			})
		}
	}
}

func TestOpeningAsIsDropsAPendingFinalPoint(t *testing.T) {
	for _, demotesAgain := range []bool{false, true} {
		withTwoSites(t, func(s *twoSites) {
			s.savePoints(s.east, 1)
			writer := s.markFinal(s.east)
			defer writer.Close()
			f := follower{Writer: writer, Schedule: Schedule{Every: time.Second, Keep: time.Hour}, chainStart: time.Now()}
			down := true
			s.rig.mem.refuses = func(name string, _ []byte) bool { return strings.HasPrefix(name, pointsDir) && down }
			_, err := f.save(s.ctx)
			s.wantError(err, "access denied")
			_, err = PromoteAsIs(s.ctx, s.east)
			must(s.t, err)
			if demotesAgain {
				site, err := s.east.readSite(s.ctx)
				must(s.t, err)
				must(s.t, site.change(s.ctx, site.Shards.Demote(standby.Point{}), nil))
			}
			down = false
			_, err = f.save(s.ctx)
			s.wantError(err, errRoleChanged.Error())
			_, err = Promote(s.ctx, s.west, false)
			s.wantError(err, "no final point")
		})
	}
}

func TestOpeningAsIsKeepsTheDestinationOrEnds(t *testing.T) {
	for _, overtaken := range []bool{false, true} {
		withTwoSites(t, func(s *twoSites) {
			s.forced = true
			s.savePoints(s.east, 1)
			must(s.t, s.saveFinal())
			s.settleEast()
			_, err := PromoteAsIs(s.ctx, s.east)
			must(s.t, err)
			if overtaken {
				s.promote(s.standby, false)
				defer s.startFollow(s.east)()
				s.wantOpen(s.primary)
				return
			}
			s.startFollow(s.east)()
			_, err = Promote(s.ctx, s.west, false)
			s.wantError(err, "no final point")
		})
	}
}
