package procs

import (
	"math/rand/v2"
	"os"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

const (
	// crowdEvery is how long a look at the cores spans at least: the kernel counts in 10 ms.
	crowdEvery = 150 * time.Millisecond
	// A core is crowded if others take crowdOthers of it, and another one is idle for
	// crowdGap more of the time.
	crowdOthers = 0.3
	crowdGap    = 0.25
	// crowdChance is how likely a process acts on one look. Its neighbours see the same, and
	// if all left together, the next core would be crowded.
	crowdChance = 0.4
	// crowdStay is how long it keeps off a core before it tries all again.
	crowdStay = 5 * time.Second
)

// crowd keeps a process with one processor off a crowded core. Linux wakes a thread on
// the core of who has sent to it, and on a small or virtual machine may not look for an
// idle one. So processes that talk to each other queue on one core, for milliseconds, while
// the next stands idle. Where cores are even, or nobody else works, it changes nothing.
type crowd struct {
	idle map[int]float64 // seconds of each core that the process may use; nil = not looked at
	at   time.Time       // of that look

	usual, narrow unix.CPUSet // the cores with and without the one that is avoided
	avoided       int
	until         time.Time // zero = none is
	off           bool      // the threads have narrow
}

// crowded returns the core to keep off, by the share of its time that each was idle and the
// share of one that this process used.
func crowded(idle map[int]float64, used float64) (core int, ok bool) {
	least, most := 1.0, 0.0
	for c, share := range idle {
		if share < least {
			core, least = c, share
		}
		most = max(most, share)
	}
	return core, 1-least-used > crowdOthers && most-least > crowdGap
}

// look decides, for a process that has used that share of a processor lately.
func (c *crowd) look(used float64) {
	now := time.Now()
	if used < idle || !c.until.IsZero() && now.After(c.until) {
		c.forget()
		return
	}
	if now.Sub(c.at) < crowdEvery {
		return
	}
	if c.until.IsZero() && unix.SchedGetaffinity(os.Getpid(), &c.usual) != nil {
		return
	}
	if core, ok := crowded(c.idleShares(now), used); ok && rand.Float64() < crowdChance {
		c.leave(core, now)
	}
}

// leave decides against a crowded core. Who has come there from another one goes back.
func (c *crowd) leave(core int, now time.Time) {
	if c.until.IsZero() {
		c.narrow, c.avoided, c.until = c.usual, core, now.Add(crowdStay)
		c.narrow.Clear(core)
	} else if core != c.avoided {
		c.forget()
	}
}

// idleShares returns for how much of the time since its last call each core of usual was idle.
func (c *crowd) idleShares(now time.Time) map[int]float64 {
	before, span := c.idle, now.Sub(c.at).Seconds()
	c.idle, c.at = map[int]float64{}, now
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return nil
	}
	stat, _ := fs.Stat() // has no cores after an error
	shares := map[int]float64{}
	for id, times := range stat.CPU {
		if core := int(id); c.usual.IsSet(core) {
			c.idle[core] = times.Idle + times.Iowait
			if was, ok := before[core]; ok {
				shares[core] = (c.idle[core] - was) / span
			}
		}
	}
	return shares
}

// forget gives all cores back.
func (c *crowd) forget() {
	c.keepOff(false)
	*c = crowd{}
}

// keepOff puts the decision into effect, or suspends it: several processors need all cores.
// A thread that the operator has given other cores meanwhile keeps them.
func (c *crowd) keepOff(single bool) {
	off := single && !c.until.IsZero()
	if off == c.off {
		return
	}
	from, to := c.narrow, c.usual
	if c.off = off; off {
		from, to = to, from
	}
	changeThreads(func(id int) bool {
		var has unix.CPUSet
		return unix.SchedGetaffinity(id, &has) == nil && has == from && unix.SchedSetaffinity(id, &to) == nil
	})
}
