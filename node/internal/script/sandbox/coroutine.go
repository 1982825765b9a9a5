package sandbox

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// coroutines puts gopher-lua's coroutines under the limits.
type coroutines struct {
	vm      *VM
	builtin *lua.LTable
}

func (vm *VM) openCoroutine() {
	c := coroutines{vm, vm.builtin(lua.OpenCoroutine)}
	vm.Library("coroutine", Funcs{
		"create": c.create, "resume": c.resume, "wrap": c.wrap, "running": running,
		"yield": builtinFunc(c.builtin, "yield"), "status": builtinFunc(c.builtin, "status"),
	})
}

func (c coroutines) create(l *lua.LState) int {
	if l.CheckFunction(1).IsG {
		l.ArgError(1, "Lua function expected")
	}
	c.vm.Charge(coroutineSize)
	builtinFunc(c.builtin, "create")(l)
	l.ToThread(-1).SetContext(&c.vm.hook)
	return 1
}

func (c coroutines) resume(l *lua.LState) int {
	thread := l.CheckThread(1)
	if thread.Dead {
		return Return(l, lua.LFalse, lua.LString("cannot resume dead coroutine"))
	}
	if slices.Contains(c.vm.active, thread) {
		return Return(l, lua.LFalse, lua.LString("cannot resume non-suspended coroutine"))
	}
	c.vm.enter(thread)
	defer c.vm.leave()
	n := builtinFunc(c.builtin, "resume")(l)
	if l.Get(-n) == lua.LFalse {
		c.vm.ChargeString(len(lua.LVAsString(c.vm.errorValue(l.Get(-1))))) // also passes an abort on
	}
	return n
}

func (c coroutines) wrap(l *lua.LState) int {
	c.create(l)
	thread := l.Get(-1)
	return Return(l, l.NewFunction(func(l *lua.LState) int {
		l.Insert(thread, 1)
		n := c.resume(l)
		if l.Get(-n) == lua.LFalse {
			l.Error(l.Get(-1), 0)
		}
		return n - 1
	}))
}

// running never hands out one of the VM's own threads.
func running(l *lua.LState) int {
	if l.Parent == nil {
		return Return(l, lua.LNil)
	}
	return Return(l, l)
}
