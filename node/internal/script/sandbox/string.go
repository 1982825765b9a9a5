package sandbox

import (
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

func (vm *VM) openString() {
	lib := vm.Library("string", Funcs{
		"byte": stringByte, "char": vm.char, "sub": sub, "rep": vm.rep, "format": vm.format,
		"find": vm.find, "match": vm.match, "gmatch": vm.gmatch, "gfind": vm.gmatch, "gsub": vm.gsub,
		"len":     func(l *lua.LState) int { return Return(l, lua.LNumber(len(StringArg(l, 1)))) },
		"lower":   vm.transform(func(b []byte) { swapCase(b, 'A', 'Z') }),
		"upper":   vm.transform(func(b []byte) { swapCase(b, 'a', 'z') }),
		"reverse": vm.transform(slices.Reverse[[]byte]),
	})
	meta := vm.readOnlyTable(stringArithmetic())
	meta.RawSetString("__index", lib)
	vm.root.SetMetatable(lua.LString(""), meta)
}

func (vm *VM) transform(change func([]byte)) lua.LGFunction {
	return func(l *lua.LState) int {
		b := vm.Append(nil, StringArg(l, 1))
		change(b)
		return Return(l, lua.LString(b))
	}
}

func swapCase(b []byte, first, last byte) {
	for i, c := range b {
		if first <= c && c <= last {
			b[i] ^= 'a' - 'A'
		}
	}
}

// absolute resolves a position that counts from the end if it is negative.
func absolute(s string, position int) int {
	if position < 0 {
		return len(s) + position + 1
	}
	return position
}

func substring(s string, first, last int) string {
	first, last = max(absolute(s, first), 1), min(absolute(s, last), len(s))
	if first > last {
		return ""
	}
	return s[first-1 : last]
}

func sub(l *lua.LState) int {
	return Return(l, lua.LString(substring(StringArg(l, 1), IntArg(l, 2), OptIntArg(l, 3, -1))))
}

func stringByte(l *lua.LState) int {
	first := OptIntArg(l, 2, 1)
	s := substring(StringArg(l, 1), first, OptIntArg(l, 3, first))
	for i := range len(s) {
		l.Push(lua.LNumber(s[i]))
	}
	return len(s)
}

func (vm *VM) char(l *lua.LState) int {
	vm.Charge(l.GetTop())
	b := make([]byte, l.GetTop())
	for i := range b {
		code := IntArg(l, i+1)
		if b[i] = byte(code); int(b[i]) != code {
			l.ArgError(i+1, "invalid value")
		}
	}
	return Return(l, lua.LString(b))
}

func (vm *VM) rep(l *lua.LState) int {
	s, n := StringArg(l, 1), max(0, IntArg(l, 2))
	vm.ChargeString(len(s) * n)
	return Return(l, lua.LString(strings.Repeat(s, n)))
}
