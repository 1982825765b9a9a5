package lualib

import (
	"fmt"
	"math"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"shardkv/node/internal/script/sandbox"
)

// cjson's defaults. Its functions that change them are left out: in Redis they affect later scripts.
const (
	maxJSONDepth = 1000
	sparseRatio  = 2
	sparseSafe   = 10
)

// cjson does not use encoding/json, which replaces bytes that are not UTF-8.
type cjson struct {
	vm   *sandbox.VM
	null *lua.LUserData
}

// OpenJSON adds the library cjson.
func OpenJSON(vm *sandbox.VM) {
	j := cjson{vm, &lua.LUserData{Metatable: lua.LNil}}
	vm.Library("cjson", sandbox.Funcs{"encode": j.encode, "decode": j.decode}).RawSetString("null", j.null)
}

var jsonEscapes = func() (e [256]string) {
	for c := range e {
		if i := strings.IndexByte(escapedBytes, byte(c)); i >= 0 {
			e[c] = `\` + escapeLetters[i:i+1]
		} else if c < ' ' || c == 0x7f {
			e[c] = fmt.Sprintf(`\u%04x`, c)
		}
	}
	return e
}()

const escapedBytes, escapeLetters = "\"\\/\b\f\n\r\t", `"\/bfnrt`

func (j cjson) encode(l *lua.LState) int {
	return sandbox.Return(l, lua.LString(j.appendValue(l, nil, l.CheckAny(1), 1)))
}

func (j cjson) appendValue(l *lua.LState, b []byte, value lua.LValue, depth int) []byte {
	switch v := value.(type) {
	case *lua.LNilType, *lua.LUserData:
		return j.vm.Append(b, "null")
	case lua.LString:
		return j.appendString(b, string(v))
	case *lua.LTable:
		return j.appendTable(l, b, v, depth)
	case lua.LNumber:
		if !sandbox.IsFinite(float64(v)) {
			l.RaiseError("Cannot serialise number: must not be NaN or Inf")
		}
	case lua.LBool:
	default:
		l.RaiseError("Cannot serialise %s: type not supported", v.Type())
	}
	return j.vm.Append(b, sandbox.Text(value))
}

func (j cjson) appendString(b []byte, s string) []byte {
	b, copied := append(b, '"'), 0
	for i := range len(s) {
		if escape := jsonEscapes[s[i]]; escape != "" {
			b, copied = j.vm.Append(j.vm.Append(b, s[copied:i]), escape), i+1
		}
	}
	return append(j.vm.Append(b, s[copied:]), '"')
}

func (j cjson) appendTable(l *lua.LState, b []byte, t *lua.LTable, depth int) []byte {
	if depth > maxJSONDepth {
		l.RaiseError("Cannot serialise, excessive nesting (%d)", depth)
	}
	entries, last := shape(j.vm, t)
	switch {
	case entries == 0:
		return j.vm.Append(b, "{}")
	case last > entries*sparseRatio && last > sparseSafe:
		l.RaiseError("Cannot serialise table: excessively sparse array")
	case last > 0:
		for i, before := 1, "["; i <= last; i, before = i+1, "," {
			b = j.appendValue(l, j.vm.Append(b, before), t.RawGetInt(i), depth+1)
		}
		return append(b, ']')
	}
	before := "{"
	for key, value := range sandbox.Pairs(t) {
		if !lua.LVCanConvToString(key) {
			l.RaiseError("Cannot serialise %s: table key must be a number or string", key.Type())
		}
		b = j.appendString(j.vm.Append(b, before), sandbox.Text(key))
		b, before = j.appendValue(l, append(b, ':'), value, depth+1), ","
	}
	return append(b, '}')
}

// shape counts a table's entries. last is the largest key, or -1 unless all are positive integers.
func shape(vm *sandbox.VM, t *lua.LTable) (entries, last int) {
	for key := range sandbox.Pairs(t) {
		entries++
		if n, _ := key.(lua.LNumber); last >= 0 && n >= 1 && n <= math.MaxInt32 && n == lua.LNumber(int(n)) {
			last = max(last, int(n))
		} else {
			last = -1
		}
	}
	vm.Step(entries)
	return entries, last
}
