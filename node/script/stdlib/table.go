package stdlib

import "shardkv/node/script/lua"

func openTable(vm *lua.VM) {
	vm.Library("table", lua.Funcs{
		"insert": insert, "remove": remove, "concat": concat, "sort": sort,
		"maxn": maxn, "foreach": foreach, "foreachi": foreachi,
		"getn": func(t *lua.Thread) int { return t.Return(lua.Number(t.Len(t.TableArg(1)))) },
	})
}

func insert(t *lua.Thread) int {
	tab := t.TableArg(1)
	end := t.Len(tab) + 1
	index := end
	if t.NumArgs() == 3 {
		index = t.IntArg(2)
	} else if t.NumArgs() != 2 {
		t.Errorf("wrong number of arguments to 'insert'")
	}
	for i := end; i > index; i-- {
		t.Step(1)
		t.SetItem(tab, i, tab.Item(i-1))
	}
	t.SetItem(tab, index, t.Arg(t.NumArgs()))
	return 0
}

func remove(t *lua.Thread) int {
	tab := t.TableArg(1)
	n := t.Len(tab)
	index := t.OptIntArg(2, n)
	if index < 1 || index > n {
		return 0
	}
	t.Push(tab.Item(index))
	for i := index; i < n; i++ {
		t.Step(1)
		t.SetItem(tab, i, tab.Item(i+1))
	}
	t.SetItem(tab, n, nil)
	return 1
}

func concat(t *lua.Thread) int {
	tab, separator := t.TableArg(1), optStringArg(t, 2, "")
	var b []byte
	for i, last := t.OptIntArg(3, 1), t.OptIntArg(4, t.Len(tab)); i <= last; i++ {
		text, ok := lua.ToString(tab.Item(i))
		if !ok {
			t.Errorf("invalid value (%s) at index %d in table for 'concat'", lua.Type(tab.Item(i)), i)
		}
		if b = t.Append(b, text); i < last {
			b = t.Append(b, separator)
		}
	}
	return t.Return(t.Finish(b))
}

func maxn(t *lua.Thread) int {
	var largest lua.Number
	for key := range t.Pairs(t.TableArg(1)) {
		n, _ := key.(lua.Number)
		largest = max(largest, n)
	}
	return t.Return(largest)
}

func foreach(t *lua.Thread) int {
	tab, fn := t.TableArg(1), lua.TypedArg[*lua.Function](t, 2)
	for key, value := range t.Pairs(tab) {
		t.Push(key) // the loop refers to it, even if fn removes it
		if result := t.Call(fn, key, value); result != nil {
			return t.Return(result)
		}
		t.Drop(1)
	}
	return 0
}

func foreachi(t *lua.Thread) int {
	tab, fn := t.TableArg(1), lua.TypedArg[*lua.Function](t, 2)
	for i := range t.Len(tab) {
		if result := t.Call(fn, lua.Number(i+1), tab.Item(i+1)); result != nil {
			return t.Return(result)
		}
	}
	return 0
}
