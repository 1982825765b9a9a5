package lualib

import (
	"fmt"
	"math"
	"strings"

	"shardkv/node/script/lua"
)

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

func oneArg(t *lua.Thread) {
	if t.NumArgs() != 1 {
		t.ArgError(1, "expected 1 argument")
	}
}

// encode does not use encoding/json, which replaces bytes that are not UTF-8.
func (j *cjson) encode(t *lua.Thread) int {
	oneArg(t)
	return t.Return(t.Finish(j.appendValue(t, nil, t.Arg(1), 1)))
}

func (j *cjson) appendValue(t *lua.Thread, b []byte, value lua.Value, depth int) []byte {
	switch v := value.(type) {
	case nil, lua.Null:
		return t.Append(b, "null")
	case lua.String:
		return appendQuoted(t, b, string(v))
	case *lua.Table:
		return j.appendTable(t, b, v, depth)
	case lua.Number:
		return t.Append(b, j.numeral(t, float64(v)))
	case lua.Bool:
	default:
		t.Errorf("Cannot serialise %s: type not supported", lua.Type(v))
	}
	return t.Append(b, lua.Text(value))
}

func (j *cjson) numeral(t *lua.Thread, f float64) string {
	switch {
	case lua.IsFinite(f):
	case j.encodeInvalid == 0:
		t.Errorf("Cannot serialise number: must not be NaN or Inf")
	case j.encodeInvalid == asNull:
		return "null"
	case math.IsNaN(f):
		return "nan"
	}
	return lua.FormatNumber(f, j.precision)
}

func appendQuoted(t *lua.Thread, b []byte, s string) []byte {
	b, copied := t.Append(b, `"`), 0
	for i := range len(s) {
		if escape := jsonEscapes[s[i]]; escape != "" {
			b, copied = t.Append(t.Append(b, s[copied:i]), escape), i+1
		}
	}
	return t.Append(t.Append(b, s[copied:]), `"`)
}

func (j *cjson) appendTable(t *lua.Thread, b []byte, tab *lua.Table, depth int) []byte {
	if t.Recurse(depth); depth > j.encodeDepth {
		t.Errorf("Cannot serialise, excessive nesting (%d)", depth)
	}
	entries, last := shape(t, tab)
	switch sparse := j.sparseRatio > 0 && last > entries*j.sparseRatio && last > j.sparseSafe; {
	case entries == 0:
		return t.Append(b, "{}")
	case sparse && j.sparseConvert == 0:
		t.Errorf("Cannot serialise table: excessively sparse array")
	case !sparse && last > 0:
		for i, before := 1, "["; i <= last; i, before = i+1, "," {
			b = j.appendValue(t, t.Append(b, before), tab.Item(i), depth+1)
		}
		return t.Append(b, "]")
	}
	before := "{"
	for key, value := range t.Pairs(tab) {
		name, ok := key.(lua.String)
		if n, isNumber := key.(lua.Number); isNumber {
			name = lua.String(j.numeral(t, float64(n)))
		} else if !ok {
			t.Errorf("Cannot serialise %s: table key must be a number or string", lua.Type(key))
		}
		b = appendQuoted(t, t.Append(b, before), string(name))
		b, before = j.appendValue(t, t.Append(b, ":"), value, depth+1), ","
	}
	return t.Append(b, "}")
}

// shape counts a table's entries. last is the largest key, or -1 unless all are positive integers.
func shape(t *lua.Thread, tab *lua.Table) (entries, last int) {
	for key := range t.Pairs(tab) {
		entries++
		if n, _ := key.(lua.Number); last >= 0 && n >= 1 && n <= math.MaxInt32 && n == lua.Number(int(n)) {
			last = max(last, int(n))
		} else {
			last = -1
		}
	}
	return entries, last
}
