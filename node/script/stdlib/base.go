// Package stdlib has the libraries of Lua 5.1 that Redis offers: base, string, table, math and
// coroutine. They convert their arguments as the C code does on amd64.
package stdlib

import (
	"strconv"
	"strings"

	"shardkv/node/script/lua"
)

const maxHandlerCalls = 200 // of an xpcall whose handler keeps failing

// New returns a VM with the libraries, and a function that resets their state after a run.
func New() (vm *lua.VM, reset func()) {
	vm = lua.New(lua.Funcs{
		"assert": assert, "error": raise, "pcall": pcall, "xpcall": xpcall, "select": selectArgs, "unpack": unpack,
		"tostring": tostring, "tonumber": tonumber, "getmetatable": getMetatable, "setmetatable": setMetatable,
		"next": next, "pairs": iterate(next, nil), "ipairs": iterate(nextItem, lua.Number(0)),
		"rawget": rawGet, "rawset": rawSet, "loadstring": loadString, "load": load,
		"gcinfo": kilobytes, "collectgarbage": collectGarbage,
		"rawequal": func(t *lua.Thread) int { t.Scan(t.Arg(1)); return t.Return(lua.Bool(t.AnyArg(1) == t.AnyArg(2))) },
		"type":     func(t *lua.Thread) int { return t.Return(lua.String(lua.Type(t.AnyArg(1)))) },
	})
	vm.Globals.Define("_G", vm.Globals)
	vm.Globals.Define("_VERSION", lua.String("Lua 5.1"))
	openString(vm)
	openTable(vm)
	openCoroutine(vm)
	return vm, openMath(vm)
}

func assert(t *lua.Thread) int {
	if !lua.Truth(t.AnyArg(1)) {
		t.Errorf("%s", lua.CString(optStringArg(t, 2, "assertion failed!")))
	}
	return t.NumArgs()
}

func optStringArg(t *lua.Thread, n int, absent string) string {
	if t.Arg(n) == nil {
		return absent
	}
	return t.StringArg(n)
}

func raise(t *lua.Thread) int {
	raiseAt(t, t.OptIntArg(2, 1), t.Arg(1))
	return 0
}

// raiseAt puts the position of a level before an error that is a text.
func raiseAt(t *lua.Thread, level int, v lua.Value) {
	if text, ok := lua.ToString(v); ok && level > 0 {
		v = t.NewString(t.Where(level) + text)
	}
	t.Raise(v)
}

// pcall is Redis's: it returns the text of an error table, and an extra value after any other table.
func pcall(t *lua.Thread) int {
	n := t.ProtectedCall(t.AnyArg(1), t.Args(2)...)
	if results := t.Results(n); results[0] == lua.Bool(false) && lua.Type(results[1]) == "table" {
		field := t.Index(results[1], lua.String("err"))
		if _, ok := lua.ToString(field); ok {
			return t.Return(lua.Bool(false), field)
		}
		n += t.Return(field)
	}
	return n
}

// xpcall calls the handler after unwinding. Without a debug library that makes no difference.
func xpcall(t *lua.Thread) int {
	handler, callable := t.AnyArg(2).(*lua.Function)
	n := t.ProtectedCall(t.Arg(1))
	if lua.Truth(t.Results(n)[0]) {
		return n
	}
	for i := 0; callable && i < maxHandlerCalls; i++ {
		n = t.ProtectedCall(handler, t.Results(n)[1]) + t.Return(nil)
		if results := t.Results(n); lua.Truth(results[0]) {
			return t.Return(lua.Bool(false), results[1])
		}
	}
	return t.Return(lua.Bool(false), lua.String("error in error handling"))
}

func selectArgs(t *lua.Thread) int {
	rest := t.NumArgs() - 1
	if s, _ := t.Arg(1).(lua.String); strings.HasPrefix(string(s), "#") {
		return t.Return(lua.Number(rest))
	}
	i := t.IntArg(1)
	if i < 0 {
		i += rest + 1
	}
	if i < 1 {
		t.ArgError(1, "index out of range")
	}
	return max(0, rest-i+1)
}

func unpack(t *lua.Thread) int {
	tab := t.TableArg(1)
	first, last := t.OptIntArg(2, 1), t.OptIntArg(3, t.Len(tab))
	n := max(0, last-first+1)
	if n > lua.MaxResults-t.NumArgs() {
		t.Errorf("too many results to unpack")
	}
	t.Step(n)
	for i := first; i <= last; i++ {
		t.Push(tab.Item(i))
	}
	return n
}

func tostring(t *lua.Thread) int {
	v := t.AnyArg(1)
	if method := t.Metamethod(v, lua.String("__tostring")); method != nil {
		return t.Return(t.Call(method, v))
	}
	if _, ok := v.(lua.String); ok {
		return t.Return(v)
	}
	text := lua.Text(v)
	t.ChargeString(len(text))
	return t.Return(lua.String(text))
}

func tonumber(t *lua.Thread) int {
	f, ok := lua.ToNumber(t.AnyArg(1))
	if base := t.OptIntArg(2, 10); base < 2 || base > 36 {
		t.ArgError(2, "base out of range")
	} else if base != 10 {
		f, ok = parseUnsigned(t.StringArg(1), base)
	}
	if !ok {
		return t.Return(nil)
	}
	return t.Return(lua.Number(f))
}

// parseUnsigned is C's strtoul: a negative number wraps around, and an overflow saturates.
func parseUnsigned(text string, base int) (float64, bool) {
	if len(text) > lua.MaxNumeral {
		return 0, false
	}
	text, negative := strings.CutPrefix(strings.ToLower(strings.Trim(lua.CString(text), lua.Spaces)), "-")
	if !negative {
		text = strings.TrimPrefix(text, "+")
	}
	if base == 16 {
		text = strings.TrimPrefix(text, "0x")
	}
	n, err := strconv.ParseUint(text, base, 64)
	if negative && err == nil {
		n = -n
	}
	return float64(n), text != "" && strings.Trim(text, "0123456789abcdefghijklmnopqrstuvwxyz"[:base]) == ""
}

func getMetatable(t *lua.Thread) int {
	meta := t.Metatable(t.AnyArg(1))
	if meta == nil {
		return t.Return(nil)
	}
	if shown := meta.Get(lua.String("__metatable")); shown != nil {
		return t.Return(shown)
	}
	return t.Return(meta)
}

func setMetatable(t *lua.Thread) int {
	tab := t.TableArg(1)
	meta, ok := t.AnyArg(2).(*lua.Table)
	if !ok && t.Arg(2) != nil {
		t.ArgError(2, "nil or table expected")
	}
	if t.Metamethod(tab, lua.String("__metatable")) != nil {
		t.Errorf("cannot change a protected metatable")
	}
	t.Writable(tab)
	tab.Meta = meta
	return t.Return(tab)
}

func rawGet(t *lua.Thread) int {
	t.Scan(t.Arg(2))
	return t.Return(t.TableArg(1).Get(t.AnyArg(2)))
}

func rawSet(t *lua.Thread) int {
	t.Set(t.TableArg(1), t.AnyArg(2), t.AnyArg(3))
	return t.Return(t.Arg(1))
}

func next(t *lua.Thread) int {
	if key, value := t.Next(t.TableArg(1), t.Arg(2)); key != nil {
		return t.Return(key, value)
	}
	return t.Return(nil)
}

func nextItem(t *lua.Thread) int {
	i := t.IntArg(2) + 1
	if item := t.TableArg(1).Item(i); item != nil {
		return t.Return(lua.Number(i), item)
	}
	return 0
}

func iterate(step lua.Native, start lua.Value) lua.Native {
	iterator := lua.NewNative("(for generator)", step)
	return func(t *lua.Thread) int { return t.Return(iterator, t.TableArg(1), start) }
}

func loadString(t *lua.Thread) int {
	source := t.StringArg(1)
	return loadSource(t, source, optStringArg(t, 2, source))
}

func load(t *lua.Thread) int {
	reader, name := lua.TypedArg[*lua.Function](t, 1), optStringArg(t, 2, "=(load)")
	for source := []byte(nil); len(source) <= lua.MaxSource; {
		n := t.ProtectedCall(reader) + t.Return(nil)
		ok, v := lua.Truth(t.Results(n)[0]), t.Results(n)[1]
		piece, isText := lua.ToString(v)
		switch t.Drop(n); {
		case !ok:
			return t.Return(nil, v)
		case !isText && v != nil:
			return t.Return(nil, lua.String("reader function must return a string"))
		case piece == "":
			return loadSource(t, string(source), name)
		}
		source = t.Append(source, piece)
	}
	return t.Return(nil, lua.String("chunk is too long"))
}

func loadSource(t *lua.Thread, source, name string) int {
	program, err := t.Compile(chunkName(name), source)
	if err != nil {
		return t.Return(nil, t.NewString(err.Error()))
	}
	t.Settle(0)
	return t.Return(t.Load(program))
}

// chunkName returns how errors name a source.
func chunkName(name string) string {
	const maxName, maxQuoted = 59, 43
	if name = lua.CString(name); strings.HasPrefix(name, "=") || strings.HasPrefix(name, "@") {
		return strings.Clone(name[1:min(len(name), 1+maxName)])
	}
	shown := name[:min(len(name), maxQuoted)]
	if i := strings.IndexAny(shown, "\r\n"); i >= 0 {
		shown = shown[:i]
	}
	if shown != name {
		shown += "..."
	}
	return `[string "` + shown + `"]`
}

func kilobytes(t *lua.Thread) int { return t.Return(lua.Number(1 + t.Used()>>10)) }

// collectGarbage leaves the collector alone, which the whole process shares.
func collectGarbage(t *lua.Thread) int {
	switch option := optStringArg(t, 1, "collect"); option {
	case "count":
		return kilobytes(t)
	case "step":
		return t.Return(lua.Bool(true))
	case "setpause", "setstepmul":
		return t.Return(lua.Number(200))
	case "collect", "stop", "restart":
	default:
		t.ArgError(1, "invalid option")
	}
	return t.Return(lua.Number(0))
}
