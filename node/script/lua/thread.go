package lua

import "iter"

type status string

const (
	suspended status = "suspended"
	running   status = "running"
	normal    status = "normal" // it has resumed another one
	dead      status = "dead"
	stopping  status = "stopping" // its goroutine is unwinding, and will never be resumed
)

// Thread is the main thread of a run, or a coroutine. A coroutine has a goroutine from its first
// resume until it ends, but only one thread of a VM runs at a time.
type Thread struct {
	*VM
	frame
	callers   []frame
	stack     []Value
	results   int // see flow
	barriers  int // the calls in progress across which it cannot yield
	stackPeak int // the bytes charged for its stacks
	status    status
	mark      uint32

	resume func() (int, bool)
	yield  func(int) bool // takes the number of values
	stop   func()
}

// NewCoroutine returns a coroutine that will run fn.
func (t *Thread) NewCoroutine(fn *Function) *Thread {
	t.Charge(threadSize)
	return &Thread{VM: t.VM, stack: []Value{fn}, status: suspended}
}

// Status is coroutine.status.
func (t *Thread) Status() string { return string(t.status) }

// IsMain says that the thread is no coroutine.
func (t *Thread) IsMain() bool { return t == t.main }

// Resume continues a coroutine. Its results are like those of ProtectedCall.
func (t *Thread) Resume(co *Thread, args ...Value) int {
	if co.status != suspended {
		return t.Return(Bool(false), String("cannot resume "+co.status+" coroutine"))
	}
	t.nest()
	t.Step(resumeSteps)
	if co.resume == nil {
		t.start(co)
	}
	co.stack = append(co.stack, args...)
	t.status, co.status = normal, running
	n, yielded := co.resume()
	t.status, co.status = running, suspended
	t.nesting--
	if !yielded {
		n = t.Return(co.stack...)
		t.release(co)
		return n
	}
	t.push(Bool(true))
	t.Return(co.Results(n)...)
	co.stack = co.stack[:len(co.stack)-n]
	return 1 + n
}

func (t *Thread) start(co *Thread) {
	t.collectCoroutines()
	t.Charge(goroutineSize)
	t.started[co] = true
	co.resume, co.stop = iter.Pull(func(yield func(int) bool) {
		co.yield = yield
		if failure := co.catch(func() { co.call(0) }); failure != nil {
			co.stack = []Value{Bool(false), failure.Value}
		} else {
			co.stack = append([]Value{Bool(true)}, co.stack...)
		}
	})
}

// Yield is the native function coroutine.yield.
func (t *Thread) Yield() int {
	if t.IsMain() || t.barriers > 0 {
		t.raiseAt(0, "attempt to yield across metamethod/C-call boundary")
	}
	if !t.yield(t.args) {
		panic(aborted{})
	}
	return len(t.stack) - t.base
}

// release ends the goroutine of a coroutine that is not running, and drops its stacks.
func (vm *VM) release(co *Thread) {
	defer func() {
		recover() // the panic of Yield, which has unwound the goroutine
		*co = Thread{VM: vm, status: dead}
	}()
	delete(vm.started, co)
	co.status = stopping
	co.stop()
}
