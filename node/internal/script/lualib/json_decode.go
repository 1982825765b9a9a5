package lualib

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"

	"shardkv/node/internal/script/sandbox"
)

type jsonDecoder struct {
	cjson
	l    *lua.LState
	rest string
	size int
}

func (j cjson) decode(l *lua.LState) int {
	text := sandbox.StringArg(l, 1)
	d := jsonDecoder{j, l, text, len(text)}
	value := d.value(1)
	if d.take(""); d.rest != "" {
		d.expected("the end")
	}
	return sandbox.Return(l, value)
}

func (d *jsonDecoder) expected(what string) {
	found := "invalid token"
	if d.rest == "" {
		found = "T_END"
	}
	d.l.RaiseError("Expected %s but found %s at character %d", what, found, d.size-len(d.rest)+1)
}

// take skips white space, and then the token if it is next.
func (d *jsonDecoder) take(token string) (ok bool) {
	d.rest, ok = strings.CutPrefix(strings.TrimLeft(d.rest, " \t\r\n"), token)
	return ok
}

func (d *jsonDecoder) need(token, what string) {
	if !d.take(token) {
		d.expected(what)
	}
}

func (d *jsonDecoder) value(depth int) lua.LValue {
	switch {
	case d.take(`"`):
		return d.text()
	case d.take("{"):
		return d.table(depth, "}", "comma or object end")
	case d.take("["):
		return d.table(depth, "]", "comma or array end")
	case d.take("true"):
		return lua.LTrue
	case d.take("false"):
		return lua.LFalse
	case d.take("null"):
		return d.null
	}
	rest := strings.TrimLeft(d.rest, "+-.0123456789abcdefABCDEFxXinINty") // with hex, Infinity and NaN
	f, ok := sandbox.ParseNumber(d.rest[:len(d.rest)-len(rest)])
	if !ok {
		d.expected("value")
	}
	d.rest = rest
	return lua.LNumber(f)
}

func (d *jsonDecoder) table(depth int, end, afterItem string) lua.LValue {
	if depth > maxJSONDepth {
		d.l.RaiseError("Found too many nested data structures (%d) at character %d", depth, d.size-len(d.rest))
	}
	t := d.vm.NewTable(1, 1)
	for i := 1; !d.take(end); i++ {
		if i > 1 {
			d.need(",", afterItem)
		}
		var key lua.LValue = lua.LNumber(i)
		if end == "}" {
			d.need(`"`, "object key string")
			key = d.text()
			d.need(":", "colon")
		}
		d.vm.Set(d.l, t, key, d.value(depth+1))
	}
	return t
}

// text reads a string after its opening quote.
func (d *jsonDecoder) text() lua.LString {
	for b := []byte(nil); ; b = utf8.AppendRune(b, d.escape()) {
		i := strings.IndexAny(d.rest, `"\`)
		if i < 0 {
			d.expected("the end of a string")
		}
		if b, d.rest = d.vm.Append(b, d.rest[:i]), d.rest[i:]; d.take(`"`) {
			return lua.LString(b)
		}
	}
}

func (d *jsonDecoder) escape() rune {
	if len(d.rest) > 1 {
		if i := strings.IndexByte(escapeLetters, d.rest[1]); i >= 0 {
			d.rest = d.rest[2:]
			return rune(escapedBytes[i])
		}
	}
	r := d.codeUnit()
	if utf16.IsSurrogate(r) {
		if r = utf16.DecodeRune(r, d.codeUnit()); r == utf8.RuneError {
			d.expected("a surrogate pair")
		}
	}
	return r
}

func (d *jsonDecoder) codeUnit() rune {
	digits, ok := strings.CutPrefix(d.rest, `\u`)
	n, err := strconv.ParseUint(digits[:min(4, len(digits))], 16, 16)
	if !ok || err != nil || len(digits) < 4 {
		d.expected("an escape code")
	}
	d.rest = digits[4:]
	return rune(n)
}
