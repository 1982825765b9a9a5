package script

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/waitlist"
	"shardkv/node/local/budget"
)

// Go shares the processors evenly among goroutines, so beside 300 scripts every step of another
// request would wait for 300 time slices. Scripts therefore compute in quanta. A dispatcher hands out
// a few quanta, and then yields to all other goroutines. It runs again when a processor has nothing
// older to do, so scripts use all idle cores and never crowd a busy one.
//
// A quantum is an amount of work, and is not given back. So a script that waits for data holds nothing.

// Amounts of work, in the interpreter's steps.
const (
	freeSteps    = 8 << 10   // that a run may take before its first quantum
	quantumSteps = 64 << 10  // about a millisecond
	spareSteps   = 256 << 10 // that all runs together may take without quanta, once no run waits

	stepTime = 32 * time.Nanosecond // converts the time of a command to steps
)

const (
	quantaPerPass = 2    // for short runs, and as many for long ones
	maxWaiting    = 4096 // runs of one stage; each keeps an interpreter
	shortQuanta   = 2    // after so many, a run is long

	slowAfter = time.Second // From then on a run is reported, and can be killed.
	warnFor   = time.Minute
)

var (
	errCrowded = budget.Refusal("OOM this node is overloaded with scripts and did not execute the request: try again, or send fewer at once")
	errKilled  = errors.New("ERR Script killed by user with SCRIPT KILL, and nothing was written")
)

// stage says in which list a run waits for its next quantum. Short runs pass long ones. Of those only
// a few get quanta until they end, since under overload none would finish if all shared the cores.
type stage int

const (
	short stage = iota
	queued
	admitted
	stages
)

// Scheduler shares a node's processors among its scripts. The zero value is ready to use.
type Scheduler struct {
	spent atomic.Int64 // of spareSteps

	mu          sync.Mutex
	waiting     [stages]waitlist.List[chan struct{}]
	dispatching bool

	slow   atomic.Int64 // runs that can be killed
	kills  atomic.Int64
	slowAt atomic.Pointer[time.Time] // when a run was last found to be slow, or to have waited that long
}

// await returns when a run has its next quantum.
func (s *Scheduler) await(ctx context.Context, at stage) error {
	list, quantum := &s.waiting[at], make(chan struct{})
	s.mu.Lock()
	if list.Len() >= maxWaiting {
		s.mu.Unlock()
		return errCrowded
	}
	place := list.Push(quantum)
	if !s.dispatching {
		s.dispatching = true
		go s.dispatch()
	}
	s.mu.Unlock()

	select {
	case <-quantum:
	case <-ctx.Done():
		s.mu.Lock()
		defer s.mu.Unlock()
		list.Remove(place)
		if ctx.Err() == context.Canceled {
			list.NoteHangUp(place)
		}
	}
	return ctx.Err()
}

func (s *Scheduler) dispatch() {
	for more := true; more; {
		runtime.Gosched()
		s.mu.Lock()
		woken := s.wake(admitted, quantaPerPass)
		woken += s.wake(queued, quantaPerPass-woken)
		woken += s.wake(short, quantaPerPass)
		if s.waiting[short].Len()+s.waiting[queued].Len()+s.waiting[admitted].Len() == 0 {
			s.spent.Store(0)
		}
		more = woken > 0
		s.dispatching = more
		s.mu.Unlock()
	}
}

// wake gives quanta to the first runs of a stage, and returns to how many.
func (s *Scheduler) wake(at stage, most int) int {
	n := min(most, s.waiting[at].Len())
	for range n {
		close(s.waiting[at].Pop())
	}
	return n
}

// Kill ends the slow runs, and says whether there were any.
func (s *Scheduler) Kill() bool {
	found := s.slow.Load() > 0
	s.kills.Add(1)
	return found
}

// Warnings tells of the slow runs of the last minute.
func (s *Scheduler) Warnings(node string) []string {
	if at := s.slowAt.Load(); at == nil || time.Since(*at) > warnFor {
		return nil
	}
	return []string{node + " has had scripts that ran or queued for over 1 s in the last minute: " +
		"find them with SLOWLOG GET, or end them with SCRIPT KILL at that node"}
}
