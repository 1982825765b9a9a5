package stdlib

import "shardkv/node/script/lua"

func openCoroutine(vm *lua.VM) {
	vm.Library("coroutine", lua.Funcs{
		"wrap": wrap, "running": running, "yield": (*lua.Thread).Yield,
		"create": func(t *lua.Thread) int { return t.Return(create(t)) },
		"resume": func(t *lua.Thread) int { return t.Resume(lua.TypedArg[*lua.Thread](t, 1), t.Args(2)...) },
		"status": func(t *lua.Thread) int { return t.Return(lua.String(lua.TypedArg[*lua.Thread](t, 1).Status())) },
	})
}

func create(t *lua.Thread) *lua.Thread {
	fn, ok := t.Arg(1).(*lua.Function)
	if !ok || fn.IsNative() {
		t.ArgError(1, "Lua function expected")
	}
	return t.NewCoroutine(fn)
}

func wrap(t *lua.Thread) int {
	co := create(t)
	return t.Return(t.NewClosure(func(t *lua.Thread) int {
		n := t.Resume(co, t.Args(1)...)
		if results := t.Results(n); !lua.Truth(results[0]) {
			raiseAt(t, 1, results[1])
		}
		return n - 1
	}, co))
}

func running(t *lua.Thread) int {
	if t.IsMain() {
		return t.Return(nil)
	}
	return t.Return(t)
}
