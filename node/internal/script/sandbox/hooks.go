package sandbox

import (
	"math"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// The hooks are globals whose names no program can spell.
const (
	hookStore   = "(store)"
	hookConcat  = "(concat)"
	hookTable   = "(table)"
	hookKey     = "(key)"
	hookClosure = "(closure)"
	hookNumber  = "(number)"
	hookValues  = "(values)"
)

const textReadOnly = "Attempt to modify a readonly table"

func (vm *VM) openHooks() {
	vm.env = vm.readOnlyTable(Funcs{
		hookStore: vm.store, hookConcat: vm.concat, hookTable: vm.constructed, hookKey: vm.constructorKey,
		hookClosure: func(l *lua.LState) int { vm.Charge(closureSize); return l.GetTop() },
		hookNumber:  func(l *lua.LState) int { return Return(l, numberOrNil(l.Get(1))) },
		hookValues:  (*lua.LState).GetTop,
	})
	meta := vm.readOnlyTable(Funcs{"__newindex": func(l *lua.LState) int { l.RaiseError(textReadOnly); return 0 }})
	meta.RawSetString("__index", vm.Globals)
	vm.env.Metatable = meta
}

// store is object[key] = value. It follows __newindex itself, which may lead to a read-only table.
func (vm *VM) store(l *lua.LState) int {
	object, key, value := l.Get(1), l.Get(2), l.Get(3)
	for range lua.MaxTableGetLoop {
		t, ok := object.(*lua.LTable)
		if !ok {
			l.RaiseError("attempt to index a %s value", object.Type())
		}
		if vm.readOnly[t] {
			l.RaiseError(textReadOnly)
		}
		if object = l.GetMetaField(t, "__newindex"); object == lua.LNil || t.RawGet(key) != lua.LNil {
			vm.Set(l, t, key, value)
			return 0
		}
		if object.Type() == lua.LTFunction {
			call(l, object, t, key, value)
			return 0
		}
	}
	l.RaiseError("loop in settable")
	return 0
}

// Set stores into a writable table without metamethods, and charges for a new entry.
func (vm *VM) Set(l *lua.LState, t *lua.LTable, key, value lua.LValue) {
	if key != lua.LNil && t.RawGet(key) == lua.LNil {
		if value == lua.LNil {
			return
		}
		vm.chargeEntry(t, key)
	}
	l.RawSet(t, key, value)
}

func (vm *VM) chargeEntry(t *lua.LTable, key lua.LValue) {
	index := arrayIndex(key)
	follows := t.RawGetInt(index-1) != lua.LNil
	switch {
	case index == 0:
		vm.Charge(FieldSize)
	case follows && index == maxArray:
		vm.Abort(errMemory) // the length operator would not count the item
	case follows:
		vm.Charge(ItemSize)
	default:
		vm.Charge(ItemSize + nilSize*max(0, index-t.Len()))
	}
}

// arrayIndex returns a key that is an integer from 1 to maxArray, and otherwise 0.
func arrayIndex(key lua.LValue) int {
	if n, _ := key.(lua.LNumber); n >= 1 && n <= maxArray && float64(n) == math.Trunc(float64(n)) {
		return int(n)
	}
	return 0
}

func (vm *VM) constructorKey(l *lua.LState) int {
	vm.Charge(nilSize * arrayIndex(l.Get(1)))
	return Return(l, l.Get(1))
}

// constructed takes a new table, its numbers of items and fields, and further items.
func (vm *VM) constructed(l *lua.LState) int {
	t, items, fields, more := l.CheckTable(1), l.CheckInt(2), l.CheckInt(3), l.GetTop()-3
	vm.Charge(TableSize + hashSize + (items+more)*ItemSize + fields*FieldSize)
	for i := 1; i <= more; i++ {
		t.RawSetInt(items+i, l.Get(3+i))
	}
	return Return(l, t)
}

// concat is the operator .. over all arguments, from the right.
func (vm *VM) concat(l *lua.LState) int {
	for top := l.GetTop(); top > 1; top = l.GetTop() {
		first := top + 1
		for first > 1 && lua.LVCanConvToString(l.Get(first-1)) {
			first--
		}
		if first < top {
			l.Replace(first, vm.join(l, first))
		} else {
			first = top - 1
			l.Replace(first, concatByMetamethod(l, l.Get(first), l.Get(top)))
		}
		l.SetTop(first)
	}
	return 1
}

// join concatenates the arguments from first on.
func (vm *VM) join(l *lua.LState, first int) lua.LString {
	parts, size := make([]string, 0, maxOperands+1), 0
	for i := first; i <= l.GetTop(); i++ {
		part := Text(l.Get(i))
		parts, size = append(parts, part), size+len(part)
	}
	vm.ChargeString(size)
	return lua.LString(strings.Join(parts, ""))
}

func concatByMetamethod(l *lua.LState, a, b lua.LValue) lua.LValue {
	for _, operand := range []lua.LValue{a, b} {
		if method := l.GetMetaField(operand, "__concat"); method != lua.LNil {
			return call(l, method, a, b)
		}
	}
	if lua.LVCanConvToString(a) {
		a = b
	}
	l.RaiseError("attempt to concatenate a %s value", a.Type())
	return nil
}
