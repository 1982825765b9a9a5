package lua

import (
	"context"
	"maps"
	"slices"
	"time"
)

// VM is an interpreter. It runs one program at a time.
type VM struct {
	meter
	Globals    *Table
	StringMeta *Table
	// Check, if set, is told of a run's work about every thousand steps. It may wait, or call Abort.
	Check func(steps int)

	main    *Thread
	started map[*Thread]bool // the coroutines that have a goroutine
	nesting int              // pcalls and resumes in progress
	epoch   uint32           // the mark of the latest measurement
}

// New returns a VM with global functions, and no libraries yet.
func New(globals Funcs) *VM {
	return &VM{Globals: NewLibrary(globals), main: &Thread{}, started: map[*Thread]bool{}}
}

// Funcs are the functions of a library by name.
type Funcs = map[string]Native

// NewLibrary returns a read-only table of functions. Nothing is charged.
func NewLibrary(funcs Funcs) *Table {
	lib := &Table{ReadOnly: true}
	for _, name := range slices.Sorted(maps.Keys(funcs)) {
		lib.Define(name, NewNative(name, funcs[name]))
	}
	return lib
}

// Library adds a global library.
func (vm *VM) Library(name string, funcs Funcs) *Table {
	lib := NewLibrary(funcs)
	vm.Globals.Define(name, lib)
	return lib
}

// Run calls main, which is like a native function, under the limits. It takes its memory from the
// lease that ctx carries. It returns an *Error for a Lua error, and any other error if the run was aborted.
func (vm *VM) Run(ctx context.Context, limit time.Duration, main func(*Thread)) (err error) {
	t := vm.main
	*t = Thread{VM: vm, status: running, stack: t.stack, callers: t.callers}
	vm.meter = meter{ctx: ctx, onCheck: vm.Check, limit: limit, deadline: time.Now().Add(limit), allowance: firstAllowance}
	vm.nesting = 0
	defer func() {
		if vm.err != nil {
			recover()
			err = vm.err
		}
		for co := range vm.started {
			vm.release(co)
		}
		t.stack, t.callers = recycle(t.stack), recycle(t.callers)
		t.frame = frame{}
		vm.stop()
	}()
	if failure := t.catch(func() { main(t) }); failure != nil {
		return failure
	}
	return nil
}

// recycle empties a stack for the next run, unless it is large.
func recycle[T any](stack []T) []T {
	const maxKept = 256
	if cap(stack) > maxKept {
		return nil
	}
	clear(stack[:cap(stack)])
	return stack[:0]
}
