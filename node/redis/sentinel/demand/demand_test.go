package demand

import "testing"

func TestWhatMakesANodeBusy(t *testing.T) {
	full := Usage{Uptime: 1, Ran: 1.9, Commands: 50_000, Processors: 2, SeveralAddresses: true}
	for name, c := range map[string]struct {
		change func(*Usage)
		busy   bool
	}{
		"it fills its processors":       {func(*Usage) {}, true},
		"a quota stops it":              {func(u *Usage) { u.Ran, u.Waited = 0.1, 1.7 }, true},
		"a few commands are scripts":    {func(u *Usage) { u.Queueing = 1000 }, true},
		"it has time to spare":          {func(u *Usage) { u.Ran, u.Waited = 1.2, 0.2 }, false},
		"it has more processors":        {func(u *Usage) { u.Processors = 4 }, false},
		"its work is not for clients":   {func(u *Usage) { u.Commands = 100 }, false},
		"its clients work on a queue":   {func(u *Usage) { u.Queueing = 10_000 }, false},
		"all clients share one address": {func(u *Usage) { u.SeveralAddresses = false }, false},
	} {
		u := full
		c.change(&u)
		if got := u.Since(Usage{}); got.Busy != c.busy {
			t.Errorf("%s: the load is %+v", name, got)
		}
	}
}

// cluster is three nodes of one core each.
type cluster struct {
	Decision
	changes int
}

// run offers the work of so many cores for some seconds. Spreading adds a fifth.
func (c *cluster) run(seconds int, cores float64) {
	load := func(cores float64) Load {
		return Usage{Uptime: 1, Ran: min(cores, 1), Commands: int64(20_000 * cores), Processors: 1, SeveralAddresses: true}.Since(Usage{})
	}
	for range seconds {
		was := c.Spread()
		if was {
			each := load(1.2 * cores / 3)
			c.Decision = c.Step(each, []Load{each, each})
		} else {
			c.Decision = c.Step(load(cores), []Load{{}, {}})
		}
		if c.Spread() != was {
			c.changes++
		}
	}
}

func (c *cluster) expect(t *testing.T, changes int, when string) {
	t.Helper()
	if c.changes != changes {
		t.Fatalf("%s: %d changes, want %d", when, c.changes, changes)
	}
}

func TestNoSteadyLoadFlaps(t *testing.T) {
	for cores := 0.0; cores < 4; cores += 0.01 {
		var c cluster
		c.run(10*calmSteps, cores)
		if want := cores >= busyShare; c.Spread() != want || c.changes > 1 {
			t.Errorf("%.2f cores: spread is %v after %d changes", cores, c.Spread(), c.changes)
		}
	}
}

func TestBurstsChangeNothing(t *testing.T) {
	var c cluster
	for range 100 {
		c.run(busySteps-1, 3)
		c.run(1, 0.1)
	}
	c.expect(t, 0, "short bursts")
	for range 100 {
		c.run(busySteps, 3)
		c.run(calmSteps-1, 0)
	}
	c.expect(t, 1, "short calms")
	c.run(1, 0)
	c.expect(t, 2, "a long calm")
}

func TestSuccessorWaitsForAWholeCalm(t *testing.T) {
	var c cluster
	c.run(busySteps, 2)
	c.run(calmSteps-1, 0.3)
	c.Decision = Decision{Capacity: c.Capacity}
	c.run(calmSteps-1, 0.3)
	c.expect(t, 1, "after an election")
	c.run(1, 0.3)
	c.expect(t, 2, "after a long calm")
}

func TestIdleClusterReturnsHoweverLittleItsLeaderGot(t *testing.T) {
	d := Decision{Capacity: 0.01}
	idle := Load{Cores: 0.02, Rate: 10}
	for range calmSteps {
		d = d.Step(idle, []Load{idle, idle})
	}
	if d.Spread() {
		t.Error("clients stay spread")
	}
}

func TestClientsReturnToALeaderThatWasStarved(t *testing.T) {
	var c cluster
	starved := Usage{Uptime: 1, Ran: 0.1, Waited: 0.9, Commands: 2000, Processors: 1, SeveralAddresses: true}
	for range busySteps {
		c.Decision = c.Step(starved.Since(Usage{}), nil)
	}
	c.run(2*calmSteps, 0.2)
	c.expect(t, 0, "soon after")
	c.run(3*calmSteps, 0.2)
	c.expect(t, 1, "at a light load")
}
