package lualib

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"shardkv/node/script/lua"
)

type jsonDecoder struct {
	*cjson
	t    *lua.Thread
	rest string
	size int
}

func (j *cjson) decode(t *lua.Thread) int {
	oneArg(t)
	text := t.StringArg(1)
	d := jsonDecoder{j, t, lua.CString(text), len(lua.CString(text))}
	if len(d.rest) < min(2, len(text)) && len(text) > 1 {
		t.Errorf("JSON parser does not support UTF-16 or UTF-32")
	}
	t.Scan(t.Arg(1))
	value := d.value(1)
	if d.take(""); d.rest != "" {
		d.expected("the end")
	}
	return t.Return(value)
}

func (d *jsonDecoder) expected(what string) {
	found := "invalid token"
	if d.rest == "" {
		found = "T_END"
	}
	d.t.Errorf("Expected %s but found %s at character %d", what, found, d.size-len(d.rest)+1)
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

func (d *jsonDecoder) value(depth int) lua.Value {
	switch {
	case d.take(`"`):
		return d.text()
	case d.take("{"):
		return d.table(depth, "}", "comma or object end")
	case d.take("["):
		return d.table(depth, "]", "comma or array end")
	case d.take("true"):
		return lua.Bool(true)
	case d.take("false"):
		return lua.Bool(false)
	case d.take("null"):
		return lua.Null{}
	}
	rest := strings.TrimLeft(d.rest, "+-.0123456789abcdefABCDEFxXpPinINtyTY") // with hex, Infinity and NaN
	numeral := d.rest[:len(d.rest)-len(rest)]
	f, ok := lua.ParseNumber(numeral)
	if !ok || numeral[0] == '.' || d.decodeInvalid == 0 && isExtension(numeral) {
		d.expected("value")
	}
	d.rest = rest
	return lua.Number(f)
}

// isExtension says that JSON lacks a numeral: one with a plus or a leading zero, hex, Inf or NaN.
func isExtension(numeral string) bool {
	digits := strings.TrimPrefix(numeral, "-")
	return strings.ContainsAny(digits[:1], "+iInN") || len(digits) > 1 && digits[0] == '0' && strings.ContainsAny(digits[1:2], "0123456789xX")
}

func (d *jsonDecoder) table(depth int, end, afterItem string) lua.Value {
	if d.t.Recurse(depth); depth > d.decodeDepth {
		d.t.Errorf("Found too many nested data structures (%d) at character %d", depth, d.size-len(d.rest))
	}
	tab := d.t.NewTable(0, 0)
	for i := 1; !d.take(end); i++ {
		if i > 1 {
			d.need(",", afterItem)
		}
		var key lua.Value = lua.Number(i)
		if end == "}" {
			d.need(`"`, "object key string")
			key = d.text()
			d.need(":", "colon")
		}
		d.t.Set(tab, key, d.value(depth+1))
	}
	return tab
}

// text reads a string after its opening quote.
func (d *jsonDecoder) text() lua.Value {
	for b := []byte(nil); ; b = d.t.Append(b, string(d.escape())) {
		i := strings.IndexAny(d.rest, `"\`)
		if i < 0 {
			d.expected("the end of a string")
		}
		part := d.rest[:i]
		if d.rest = d.rest[i:]; !d.take(`"`) {
			b = d.t.Append(b, part)
		} else if b == nil {
			return d.t.NewString(part)
		} else {
			return d.t.Finish(d.t.Append(b, part))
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
