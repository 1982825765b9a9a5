package sandbox

import (
	"sort"

	lua "github.com/yuin/gopher-lua"
)

func (vm *VM) openTable() {
	vm.Library("table", Funcs{
		"insert": vm.insert, "remove": vm.remove, "concat": vm.concatItems, "sort": vm.sort,
		"maxn": vm.maxn, "foreach": vm.foreach, "foreachi": vm.foreachi,
		"getn": func(l *lua.LState) int { return Return(l, lua.LNumber(l.CheckTable(1).Len())) },
	})
}

func (vm *VM) insert(l *lua.LState) int {
	t := vm.writableArg(l)
	end := t.Len() + 1
	index := end
	if l.GetTop() == 3 {
		index = IntArg(l, 2)
	} else if l.GetTop() != 2 {
		l.RaiseError("wrong number of arguments to 'insert'")
	}
	if index < 1 || index >= end {
		vm.Set(l, t, lua.LNumber(index), l.Get(-1))
		return 0
	}
	vm.Step(end - index)
	vm.chargeEntry(t, lua.LNumber(end))
	t.Insert(index, l.Get(-1))
	return 0
}

func (vm *VM) remove(l *lua.LState) int {
	t := vm.writableArg(l)
	n := t.Len()
	index := OptIntArg(l, 2, n)
	if index < 1 || index > n {
		return 0
	}
	vm.Step(n - index)
	return Return(l, t.Remove(index))
}

func (vm *VM) concatItems(l *lua.LState) int {
	t, separator := l.CheckTable(1), ""
	if l.Get(2) != lua.LNil {
		separator = StringArg(l, 2)
	}
	var b []byte
	for i, last := OptIntArg(l, 3, 1), OptIntArg(l, 4, t.Len()); i <= last; i++ {
		item := t.RawGet(lua.LNumber(i))
		if !lua.LVCanConvToString(item) {
			l.RaiseError("invalid value (%s) at index %d in table for 'concat'", item.Type(), i)
		}
		if b = vm.Append(b, Text(item)); i < last {
			b = vm.Append(b, separator)
		}
	}
	return Return(l, lua.LString(b))
}

func (vm *VM) sort(l *lua.LState) int {
	t, less := vm.writableArg(l), l.OptFunction(2, nil)
	vm.Charge(nilSize * t.Len())
	items := make([]lua.LValue, t.Len())
	for i := range items {
		items[i] = t.RawGetInt(i + 1)
	}
	sort.Slice(items, func(i, j int) bool {
		if vm.Step(1); less == nil {
			return l.LessThan(items[i], items[j])
		}
		return lua.LVAsBool(call(l, less, items[i], items[j]))
	})
	for i, item := range items {
		t.RawSetInt(i+1, item)
	}
	return 0
}

func (vm *VM) maxn(l *lua.LState) int {
	var largest lua.LNumber
	for key := range Pairs(l.CheckTable(1)) {
		vm.Step(1)
		n, _ := key.(lua.LNumber)
		largest = max(largest, n)
	}
	return Return(l, largest)
}

func (vm *VM) foreach(l *lua.LState) int {
	for key, value := range Pairs(l.CheckTable(1)) {
		vm.Step(1)
		if result := call(l, l.CheckFunction(2), key, value); result != lua.LNil {
			return Return(l, result)
		}
	}
	return 0
}

func (vm *VM) foreachi(l *lua.LState) int {
	t := l.CheckTable(1)
	for i := range t.Len() {
		vm.Step(1)
		if result := call(l, l.CheckFunction(2), lua.LNumber(i+1), t.RawGetInt(i+1)); result != lua.LNil {
			return Return(l, result)
		}
	}
	return 0
}
