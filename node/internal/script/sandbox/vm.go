package sandbox

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"
)

// gopher-lua has these settings only as globals.
func init() {
	lua.MaxArrayIndex = maxArray
	lua.CompatVarArg = false // the table "arg" of Lua 5.0 would be an unmetered allocation
}

// Funcs are the functions of a library by name.
type Funcs = map[string]lua.LGFunction

// VM is an interpreter. It runs one program at a time.
type VM struct {
	meter
	Globals *lua.LTable

	root     *lua.LState // runs nothing; makes threads and values
	env      *lua.LTable // holds the hooks and forwards to Globals; no program can name it
	readOnly map[*lua.LTable]bool
	hook     stepHook
	idle     []*lua.LState
	active   []*lua.LState // the threads of pcalls and coroutines, outermost first
	random   *rand.Rand    // nil until the run needs it
}

// Error is a Lua error that the program did not catch.
type Error struct {
	Value    lua.LValue
	Position string // as in "name:3"
}

func (e *Error) Error() string { return Text(e.Value) }

// New returns a VM with the base, string, table, math and coroutine libraries.
func New() *VM {
	root := lua.NewState(lua.Options{
		SkipOpenLibs: true, CallStackSize: maxCalls, MinimizeStackMemory: true,
		RegistrySize: 256, RegistryGrowStep: 2048, RegistryMaxSize: maxStack,
	})
	vm := &VM{root: root, readOnly: make(map[*lua.LTable]bool)}
	vm.hook = stepHook{context.Background(), &vm.meter}
	vm.openBase()
	vm.openHooks()
	vm.openString()
	vm.openTable()
	vm.openMath()
	vm.openCoroutine()
	return vm
}

// Library adds a read-only global table of functions.
func (vm *VM) Library(name string, funcs Funcs) *lua.LTable {
	t := vm.readOnlyTable(funcs)
	vm.Globals.RawSetString(name, t)
	return t
}

func (vm *VM) readOnlyTable(funcs Funcs) *lua.LTable {
	t := vm.root.CreateTable(0, len(funcs))
	for _, name := range slices.Sorted(maps.Keys(funcs)) {
		t.RawSetString(name, vm.root.NewFunction(funcs[name]))
	}
	vm.readOnly[t] = true
	return t
}

// builtin returns one of gopher-lua's libraries, which programs do not see.
func (vm *VM) builtin(open lua.LGFunction) *lua.LTable {
	open(vm.root)
	defer vm.root.SetTop(0)
	return vm.root.Get(-1).(*lua.LTable)
}

func builtinFunc(lib *lua.LTable, name string) lua.LGFunction {
	return lib.RawGetString(name).(*lua.LFunction).GFunction
}

// NewTable returns a table with room for so many items and fields, and charges for them.
func (vm *VM) NewTable(items, fields int) *lua.LTable {
	if items >= maxArray {
		vm.Abort(errMemory)
	}
	vm.Charge(TableSize + items*ItemSize + fields*FieldSize)
	return vm.root.CreateTable(items, fields)
}

// Run calls main under the limits. It returns an *Error for a Lua error, and
// any other error if the run was aborted.
func (vm *VM) Run(ctx context.Context, limit time.Duration, main func(*lua.LState)) error {
	vm.meter, vm.random = meter{ctx: ctx, limit: limit, deadline: time.Now().Add(limit)}, nil
	defer vm.stop()
	failure := vm.protect(main)
	if vm.root.G.CurrentThread = vm.root; vm.checked > 0 {
		vm.idle = nil // their stacks may refer to large values
	}
	if vm.err == nil && failure != nil {
		return failure
	}
	return vm.err
}

// Load makes a function of a compiled program.
func (vm *VM) Load(proto *lua.FunctionProto) *lua.LFunction {
	return &lua.LFunction{Env: vm.env, Proto: proto}
}

// protect calls fn on a thread of its own and catches its error. On a shared thread,
// gopher-lua's error would also detach the callers' locals from their closures.
func (vm *VM) protect(fn func(*lua.LState)) (failure *Error) {
	thread := vm.thread()
	vm.enter(thread)
	defer func() {
		vm.leave()
		if caught := recover(); caught != nil {
			failure = &Error{vm.errorValue(caught), position(thread, 1)}
		}
	}()
	fn(thread)
	thread.SetTop(0)
	vm.idle = append(vm.idle, thread)
	return nil
}

func (vm *VM) thread() (thread *lua.LState) {
	if last := len(vm.idle) - 1; last >= 0 {
		thread, vm.idle[last] = vm.idle[last], nil
		vm.idle = vm.idle[:last]
		return thread
	}
	thread, _ = vm.root.NewThread()
	thread.SetContext(&vm.hook)
	thread.Panic = func(l *lua.LState) { panic(l.Get(-1)) } // without a traceback, whose size has no bound
	return thread
}

func (vm *VM) enter(thread *lua.LState) {
	if len(vm.active) > maxProtected {
		vm.Abort(errStack)
	}
	vm.active = append(vm.active, thread)
}

func (vm *VM) leave() { vm.active = slices.Delete(vm.active, len(vm.active)-1, len(vm.active)) }

// errorValue returns the Lua value of a panic. It marks the run as aborted after a
// stack overflow or a fault of the interpreter.
func (vm *VM) errorValue(caught any) lua.LValue {
	value, isLua := caught.(lua.LValue)
	if !isLua {
		value = lua.LString(fmt.Sprint(caught))
	}
	switch text := lua.LVAsString(value); {
	case vm.err != nil:
	case strings.HasSuffix(text, "stack overflow"), strings.HasSuffix(text, "registry overflow"):
		vm.err = errStack
	case !isLua:
		vm.err = fmt.Errorf("script failed in the interpreter: %s", text)
	}
	return value
}

// position returns the source and line of the nth Lua function from the top of the stack.
func position(l *lua.LState, nth int) string {
	const maxLevels = 32
	for level := range maxLevels {
		frame, ok := l.GetStack(level)
		if !ok {
			break
		}
		if _, err := l.GetInfo("Sl", frame, lua.LNil); err == nil && frame.CurrentLine > 0 {
			if nth--; nth == 0 {
				return fmt.Sprintf("%s:%d", frame.Source, frame.CurrentLine)
			}
		}
	}
	return ""
}
