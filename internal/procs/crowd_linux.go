package procs

import (
	"math/rand/v2"
	"os"
	"runtime"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

const (
	// crowdCores is the largest machine on which it is done. On a larger one a crowded core
	// is most likely somebody else's, and to look takes longer.
	crowdCores = 4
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
// the next stands idle. It leaves a process alone whose operator has chosen its cores.
type crowd struct {
	idle map[int]float64 // seconds of each core; nil = not looked at
	at   time.Time       // of that look

	all     unix.CPUSet // the cores of the machine
	avoided int
	until   time.Time // zero = none is
	off     bool      // the threads lack it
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

// look decides, for a process that has used that share of a processor lately; keepOff follows.
func (c *crowd) look(used float64) {
	now := time.Now()
	if used < idle || runtime.NumCPU() > crowdCores || now.After(c.until) && !c.until.IsZero() {
		c.idle, c.until = nil, time.Time{}
		return
	}
	if now.Sub(c.at) < crowdEvery {
		return
	}
	if core, ok := crowded(c.idleShares(now), used); ok && rand.Float64() < crowdChance {
		c.leave(core, now)
	}
}

// idleShares returns for how much of the time since its last call each core was idle.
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
		core := int(id)
		c.idle[core] = times.Idle + times.Iowait
		if was, ok := before[core]; ok {
			shares[core] = (c.idle[core] - was) / span
		}
	}
	return shares
}

// leave decides against a crowded core. Who has come there from another one goes back.
func (c *crowd) leave(core int, now time.Time) {
	if c.off || !c.until.IsZero() {
		if core != c.avoided {
			c.until = time.Time{}
		}
		return
	}
	c.all.Zero()
	for known := range c.idle {
		c.all.Set(known)
	}
	if coresOf(os.Getpid()) == c.all {
		c.avoided, c.until = core, now.Add(crowdStay)
	}
}

// keepOff puts the decision into effect, or suspends it: several processors need all cores.
// A thread that has been given cores of its own meanwhile keeps them, if they are not the same.
func (c *crowd) keepOff(single bool) {
	if !single {
		c.idle = nil // what it uses itself then would count as others'
	}
	off := single && !c.until.IsZero()
	if off == c.off {
		return
	}
	from := c.all
	var to unix.CPUSet
	to.Fill() // the kernel remembers what was asked for, and cores may be added
	if off {
		to.Clear(c.avoided)
	} else {
		from.Clear(c.avoided)
	}
	done := changeThreads(func(id int) bool {
		// The kernel leaves out what a container may not have, which can be the whole change.
		return coresOf(id) == from && unix.SchedSetaffinity(id, &to) == nil && coresOf(id) != from
	})
	c.off = off || !done // else the next call tries again
}

// coresOf returns the cores that a thread may use; none if it has ended.
func coresOf(thread int) (cores unix.CPUSet) {
	_ = unix.SchedGetaffinity(thread, &cores)
	return cores
}
