package lua

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shardkv/node/local/budget"
)

// Limits of a run.
const (
	MaxMemory = 64 << 20 // reachable bytes, with the stacks
	MaxString = 16 << 20 // bytes of one string

	maxData = 384 << 20 // bytes beyond MaxMemory: see ChargeData

	maxCalls   = 20_000 // nested calls of one thread
	maxNesting = 200    // nested pcalls and coroutines

	checkSteps = 1024 // between two looks at the clock
)

// Estimated costs. A step is about one instruction of a bytecode interpreter.
const (
	tokensPerStep = 2
	bytesPerStep  = 64
	numeralSteps  = 4 // converting a string to a number
	errorSteps    = 32
	resumeSteps   = 16
)

// ErrTime aborts a run at its time limit.
var ErrTime = errors.New("script exceeded its time limit")

var (
	errMemory = fmt.Errorf("script exceeded its memory limit (%d MiB, %d MiB a string)", MaxMemory>>20, MaxString>>20)
	errStack  = fmt.Errorf("script exceeded its stack limit (%d calls, %d pcalls or coroutines)", maxCalls, maxNesting)
)

// meter enforces the limits of one run.
type meter struct {
	ctx      context.Context
	onCheck  func(steps int)
	limit    time.Duration
	deadline time.Time
	steps    int
	total    int // steps before those
	err      error

	used      int // the bytes reachable at the latest measurement, and those charged since
	allowance int // the value of used from which to measure again
	data      int // by which the run may pass MaxMemory
	reserved  int // of the lease
	survivors int // the coroutines that the latest collection kept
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
	if m.steps += n; m.steps >= checkSteps {
		m.check()
	}
}

// Scan accounts for hashing or comparing a value, which may be a long string.
func (m *meter) Scan(v Value) {
	if s, ok := v.(String); ok && len(s) > bytesPerStep {
		m.Step(len(s) / bytesPerStep)
	}
}

func (m *meter) check() {
	steps := m.steps
	m.total += steps
	m.steps = 0
	if m.ctx.Err() != nil {
		m.Abort(m.ctx.Err())
	}
	if time.Until(m.deadline) <= 0 {
		m.timeOut()
	}
	if m.onCheck != nil {
		m.onCheck(steps)
	}
}

func (m *meter) timeOut() { m.Abort(fmt.Errorf("%w (%v)", ErrTime, m.limit)) }

// Extend gives back time that the program did not spend itself.
func (m *meter) Extend(d time.Duration) { m.deadline = m.deadline.Add(d) }

// reserve makes the run's part of the lease cover so many bytes.
func (m *meter) reserve(bytes int) {
	lease, more := budget.From(m.ctx), int64(bytes-m.reserved)
	switch {
	case bytes <= m.reserved/2:
		lease.Shrink(-more)
	case more <= 0:
		return
	case !lease.TryGrow(more):
		start := time.Now()
		if err := lease.Grow(m.ctx, more); err != nil {
			m.Abort(err)
		}
		m.Extend(time.Since(start))
	}
	m.reserved = bytes
}

func (m *meter) stop() {
	m.reserve(0)
	*m = meter{}
}
