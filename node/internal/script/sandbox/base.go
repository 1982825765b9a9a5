package sandbox

import (
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

const (
	maxUnpack      = 8000 // as in Lua 5.1
	compiledFactor = 32   // bytes charged for a byte of source
)

func (vm *VM) openBase() {
	base := vm.builtin(lua.OpenBase)
	setMetatable := builtinFunc(base, "setmetatable")
	vm.Globals = vm.readOnlyTable(Funcs{
		"error": raise, "pcall": vm.pcall, "xpcall": vm.xpcall, "tostring": tostring, "tonumber": tonumber,
		"unpack": vm.unpack, "rawset": vm.rawset, "loadstring": vm.loadstring, "load": vm.load,
		"setmetatable": func(l *lua.LState) int { vm.writableArg(l); return setMetatable(l) },
		"gcinfo":       vm.kilobytes, "collectgarbage": vm.collectgarbage,
	})
	for _, name := range []string{"_VERSION", "assert", "getmetatable", "ipairs", "next", "pairs", "rawequal", "rawget", "select", "type"} {
		vm.Globals.RawSetString(name, base.RawGetString(name))
	}
	vm.Globals.RawSetString("_G", vm.Globals)
	vm.Globals.Metatable = vm.readOnlyTable(Funcs{"__index": func(l *lua.LState) int {
		l.RaiseError("Script attempted to access nonexistent global variable '%s'", StringArg(l, 2))
		return 0
	}})
}

// writableArg returns the first argument, a table that the program may change.
func (vm *VM) writableArg(l *lua.LState) *lua.LTable {
	t := l.CheckTable(1)
	if vm.readOnly[t] {
		l.Error(lua.LString(textReadOnly), 0)
	}
	return t
}

func (vm *VM) rawset(l *lua.LState) int {
	vm.Set(l, vm.writableArg(l), l.CheckAny(2), l.CheckAny(3))
	return Return(l, l.Get(1))
}

func raise(l *lua.LState) int {
	value := l.Get(1)
	if where := position(l, OptIntArg(l, 2, 1)); where != "" && lua.LVCanConvToString(value) {
		value = lua.LString(where + ": " + Text(value))
	}
	l.Error(value, 0)
	return 0
}

// pcall leaves the status and the results, or the error, as the only values on the stack.
func (vm *VM) pcall(l *lua.LState) int {
	l.CheckAny(1)
	failure := vm.protect(func(thread *lua.LState) {
		l.XMoveTo(thread, l.GetTop())
		thread.Call(thread.GetTop()-1, lua.MultRet)
		l.Push(lua.LTrue)
		thread.XMoveTo(l, thread.GetTop())
	})
	if failure != nil {
		vm.ChargeString(len(lua.LVAsString(failure.Value))) // also passes an abort on
		return Return(l, lua.LFalse, failure.Value)
	}
	return l.GetTop()
}

// xpcall calls the handler after unwinding. Without a debug library that makes no difference.
func (vm *VM) xpcall(l *lua.LState) int {
	handler := l.CheckAny(2)
	l.SetTop(1)
	if n := vm.pcall(l); l.Get(1) == lua.LTrue {
		return n
	}
	l.Replace(1, handler)
	vm.pcall(l)
	return Return(l, lua.LFalse, l.Get(2))
}

func tostring(l *lua.LState) int {
	v := l.CheckAny(1)
	if method := l.GetMetaField(v, "__tostring"); method != lua.LNil {
		return Return(l, call(l, method, v))
	}
	return Return(l, lua.LString(Text(v)))
}

func numberOrNil(v lua.LValue) lua.LValue {
	if f, ok := toNumber(v); ok {
		return lua.LNumber(f)
	}
	return lua.LNil
}

func tonumber(l *lua.LState) int {
	base := OptIntArg(l, 2, 10)
	if base == 10 {
		return Return(l, numberOrNil(l.CheckAny(1)))
	}
	if base < 2 || base > 36 {
		l.ArgError(2, "base out of range")
	}
	text := StringArg(l, 1)
	if len(text) > maxNumeral {
		return Return(l, lua.LNil)
	}
	text = strings.ToLower(strings.Trim(text, spaces))
	if base == 16 {
		text = strings.TrimPrefix(text, "0x")
	}
	n, err := strconv.ParseUint(text, base, 64)
	if err != nil && n == 0 { // an overflow saturates, as in C
		return Return(l, lua.LNil)
	}
	return Return(l, lua.LNumber(n))
}

func (vm *VM) unpack(l *lua.LState) int {
	t := l.CheckTable(1)
	first, last := OptIntArg(l, 2, 1), OptIntArg(l, 3, t.Len())
	n := max(0, last-first+1)
	if n >= maxUnpack {
		l.RaiseError("too many results to unpack")
	}
	vm.Step(n)
	for i := first; i <= last; i++ {
		l.Push(t.RawGet(lua.LNumber(i)))
	}
	return n
}

func (vm *VM) loadstring(l *lua.LState) int { return vm.loadSource(l, StringArg(l, 1)) }

func (vm *VM) load(l *lua.LState) int {
	var source []byte
	for reader := l.CheckFunction(1); ; {
		piece := lua.LVAsString(call(l, reader))
		if piece == "" {
			return vm.loadSource(l, string(source))
		}
		source = vm.Append(source, piece)
	}
}

func (vm *VM) loadSource(l *lua.LState, source string) int {
	vm.Charge(hashSize + compiledFactor*min(len(source), MaxSource))
	proto, err := Compile("[string]", source)
	if err != nil {
		return Return(l, lua.LNil, lua.LString(err.Error()))
	}
	return Return(l, vm.Load(proto))
}

func (vm *VM) kilobytes(l *lua.LState) int { return Return(l, lua.LNumber(1+vm.allocated>>10)) }

// collectgarbage leaves the collector alone, which the whole process shares.
func (vm *VM) collectgarbage(l *lua.LState) int {
	if l.OptString(1, "") == "count" {
		return vm.kilobytes(l)
	}
	return Return(l, lua.LNumber(0))
}
