package sandbox

import (
	"context"
	"fmt"
	"runtime"
	"runtime/metrics"
	"time"
)

// Limits of a run.
const (
	MaxMemory = 64 << 20 // bytes in use, approximately
	MaxString = 16 << 20 // bytes of one string

	maxAllocated = 2 << 30 // bytes including garbage
	maxArray     = 1 << 20 // gopher-lua fills a table with nils up to an index below this
	maxCalls     = 2000    // nested calls
	maxProtected = 64      // nested pcalls and coroutines
	maxStack     = 1 << 16 // values on the stack

	largeRun   = 4 << 20 // allocated bytes from which a run needs one of largeRuns
	longRun    = 1 << 20 // steps from which it needs one too
	checkSteps = 256     // between two looks at the clock
)

// Estimated sizes in bytes.
const (
	TableSize = 128
	ItemSize  = 48  // of an array
	FieldSize = 256 // any other entry

	hashSize      = 2048 // gopher-lua makes room for 32 fields at once
	nilSize       = 16
	closureSize   = 512
	coroutineSize = 256 << 10
)

var (
	errMemory = fmt.Errorf("script exceeded its memory limit (%d MiB, %d MiB a string, %d items an array)", MaxMemory>>20, MaxString>>20, maxArray-1)
	errStack  = fmt.Errorf("script exceeded its stack limit (%d calls, %d pcalls or coroutines, %d values)", maxCalls, maxProtected, maxStack)
)

// largeRuns bounds how many runs of the process can approach MaxMemory, or compete
// with Raft for the processors, at once.
var largeRuns = make(chan struct{}, 4)

// meter enforces the limits of one run.
type meter struct {
	ctx      context.Context
	limit    time.Duration
	deadline time.Time
	steps    int
	total    int // steps before those
	err      error

	allocated int64
	checked   int64 // allocated at the last look at the heap; 0 until the run is large
	baseline  int64 // the smallest live heap seen
}

// aborted is the panic that unwinds a run.
type aborted struct{}

// Abort ends the run with an error that the program cannot catch. It does not return.
func (m *meter) Abort(err error) {
	if m.err == nil {
		m.err = err
	}
	panic(aborted{})
}

// Step accounts for work that costs about as much as n instructions.
func (m *meter) Step(n int) {
	if m.steps += n; m.steps < checkSteps && m.err == nil {
		return
	}
	m.total += m.steps
	if m.steps = 0; m.err != nil || m.ctx.Err() != nil {
		m.Abort(m.ctx.Err())
	}
	if time.Until(m.deadline) <= 0 {
		m.timeOut()
	}
	if m.total >= longRun && m.checked == 0 {
		m.admitLarge()
		m.checked = max(m.allocated, 1)
	}
}

func (m *meter) timeOut() { m.Abort(fmt.Errorf("script exceeded its time limit (%v)", m.limit)) }

// Extend gives back time that the program did not spend itself.
func (m *meter) Extend(d time.Duration) { m.deadline = m.deadline.Add(d) }

// Charge accounts for an allocation.
func (m *meter) Charge(bytes int) {
	m.Step(1 + bytes/64)
	if m.allocated += int64(bytes); m.allocated-m.checked < largeRun {
		return
	}
	if m.checked == 0 {
		m.admitLarge()
	}
	m.checked = m.allocated
	if m.allocated > maxAllocated || m.allocated > MaxMemory && m.heapHasGrown() {
		m.Abort(errMemory)
	}
}

// ChargeString accounts for a string before it is made.
func (m *meter) ChargeString(bytes int) {
	if bytes > MaxString {
		m.Abort(errMemory)
	}
	m.Charge(bytes)
}

// Append adds to a string that is being built, within the limits.
func (m *meter) Append(b []byte, s string) []byte {
	if len(b)+len(s) > MaxString {
		m.Abort(errMemory)
	}
	m.Charge(len(s))
	return append(b, s...)
}

func (m *meter) admitLarge() {
	select {
	case largeRuns <- struct{}{}:
		m.baseline, _ = heapSize()
	case <-m.ctx.Done():
		m.Abort(m.ctx.Err())
	case <-time.After(time.Until(m.deadline)):
		m.timeOut()
	}
}

// heapHasGrown tells memory in use from garbage, of which a loop that extends a string
// makes hundreds of megabytes. Only the collector knows, and only for the whole process.
func (m *meter) heapHasGrown() bool {
	live, all := heapSize()
	if all-m.baseline > 2*MaxMemory || live-m.baseline > MaxMemory {
		runtime.GC() // a concurrent collection counts what was allocated meanwhile as live
		live, _ = heapSize()
	}
	m.baseline = min(m.baseline, live)
	return live-m.baseline > MaxMemory
}

func heapSize() (live, all int64) {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64()), int64(s[1].Value.Uint64())
}

// stop ends a run whose values are no longer reachable.
func (m *meter) stop() {
	if m.allocated > MaxMemory {
		runtime.GC() // or they would be part of the next run's baseline
	}
	if m.checked > 0 {
		<-largeRuns
	}
	*m = meter{}
}

// stepHook meters instructions: gopher-lua calls its context's Done before each one.
type stepHook struct {
	context.Context
	meter *meter
}

func (h *stepHook) Done() <-chan struct{} {
	h.meter.Step(1)
	return nil
}
