// Package procs fits Go's scheduler, and the kernel's, to many short tasks that wait for
// disks and for each other.
//
// While a process needs less than one processor, it gets one (GOMAXPROCS): goroutines then
// hand over to each other without waking threads, which saves a quarter of the CPU that a
// command costs. But whoever waits for the disk in a system call keeps that processor, for
// 20 ms at worst, and who computes for long shares it. So both say so by Spread, and the
// log is written asynchronously (internal/consensus, direct). With one processor it also
// keeps off a core for which others queue while the next stands idle (crowd).
//
// The beginning of the heap lies on huge pages, where the kernel gives them on request.
//
// It must not know what the process does.
package procs

import (
	"context"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/wake"
)

const (
	// least is the number of processors while one is too few, also on a smaller machine. On
	// two cores, eight took more CPU than four.
	least = 4
	// every is how often the load is looked at.
	every = 100 * time.Millisecond
	// linger is how long several processors stay after a Spread: another often follows at once.
	// If they had left less than soon before, they stay until no Spread has come for a look's
	// time: each change stops the world.
	linger = 5 * time.Millisecond
	soon   = 25 * time.Millisecond
	// While less than idle of a processor is used, it is looked at every idleEvery.
	idle      = 0.05
	idleEvery = 250 * time.Millisecond
	// One processor is too few once more than full of its time is used. It is enough again
	// once several were used for less than free of one, calm times in a row.
	full = 0.85
	free = 0.65
	calm = 10
	// A row that is not in memory is read by a page fault, which holds a processor until
	// the disk answers. With more than mostFaults of them at a look, one is too few.
	mostFaults = 5
)

var (
	tasks   atomic.Int32             // that asked for several processors
	polling sync.Mutex               // held by the caller of awaitPoll
	single  atomic.Bool              // follow has chosen one processor
	turn    = make(chan struct{}, 1) // one has begun or ended
)

// Tune is for the whole process, before it begins its work; stop, for when that has ended.
// Once at a time, and after the runtime's memory limit is set. It follows the load, unless the
// environment says how many processors to use.
func Tune() (stop func()) {
	monitor := restMonitor()
	letOthersFinish()
	askForHugePages()
	if os.Getenv("GOMAXPROCS") != "" {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		follow(ctx, monitor)
	}()
	return func() {
		cancel()
		<-ended
	}
}

// Spread is called by who is about to compute for many milliseconds, or to wait for the
// disk in system calls: others get processors of their own until end is called. If garbage
// is being collected, that comes first.
func Spread() (end func()) {
	if tasks.Add(1) == 1 {
		wake.Poke(turn)
		runtime.Gosched() // follow goes first
	}
	return done
}

func done() {
	if tasks.Add(-1) == 0 {
		wake.Poke(turn)
	}
}

// Single says whether Tune has chosen one processor for now.
func Single() bool { return single.Load() }

// YieldToNetwork lets goroutines go first for which something has arrived. Call it before
// sending a batch that they may add to: with one processor nobody has looked at the network
// for as long as there was something to do.
func YieldToNetwork() {
	if !single.Load() {
		return
	}
	if polling.TryLock() {
		awaitPoll()
	} else {
		polling.Lock() // the look that another waits for serves this caller too
	}
	polling.Unlock()
	runtime.Gosched()
}

// load is what follow knows of how busy the process is.
type load struct {
	quiet int // looks in a row at which one processor was enough

	last   use  // of the process, at the last step
	plain  use  // since the last look, outside of Spread: what is used there says nothing of the others
	spread bool // a Spread was under way, or lingered, since the last step

	ended time.Duration // when the last one ceased to linger, on the clock of use
	again bool          // the next one began less than soon after that
}

// step is called when the time that it last returned has passed, or else a Spread has begun or ended
// (turned); busy says that one is under way. It returns the time until the next step, and the use
// that it has looked at, if it did.
func (l *load) step(now use, turned, busy bool) (next time.Duration, looked use) {
	if !l.spread {
		l.plain, l.again = l.plain.plus(now.since(l.last)), now.time-l.ended < soon
	} else {
		l.ended = now.time
	}
	l.last, l.spread = now, turned || busy
	switch {
	case turned && !busy && !l.again:
		return linger, use{}
	case l.spread || l.plain.time < every:
		return every, use{}
	}
	looked, l.plain = l.plain, use{}
	l.look(looked.share(), looked.faults)
	if l.one() && looked.share() < idle {
		return wake.Together(idleEvery), looked
	}
	return every, looked
}

// look takes note of the share of one processor that was used since the last look, and of the
// page faults that waited for the disk.
func (l *load) look(used float64, faults int64) {
	switch {
	case used > full || faults > mostFaults:
		l.quiet = 0
	case used < free:
		l.quiet++
	case l.quiet < calm:
		l.quiet = 0
	}
}

// one says whether one processor is enough.
func (l *load) one() bool { return l.quiet >= calm && !l.spread }

// follow chooses the number of processors until ctx ends.
func follow(ctx context.Context, monitor *monitor) {
	many := max(least, runtime.GOMAXPROCS(0))
	runtime.GOMAXPROCS(many)
	defer runtime.SetDefaultGOMAXPROCS()
	defer single.Store(false)
	defer monitor.rest(false)
	tick := time.NewTicker(every)
	defer tick.Stop()
	seen := load{last: usage()}
	var cores crowd
	defer cores.keepOff(false)
	for {
		turned := false
		select {
		case <-ctx.Done():
			return
		case <-turn:
			turned = true
		case <-tick.C:
		}
		next, looked := seen.step(usage(), turned, tasks.Load() > 0)
		tick.Reset(next)
		one, want := seen.one(), many
		if one && looked.time > 0 {
			cores.look(looked.share())
		}
		if one {
			want = 1
		}
		runtime.GOMAXPROCS(want) // costs nothing where it is so
		single.Store(one)
		monitor.rest(one)
		cores.keepOff(one)
	}
}
