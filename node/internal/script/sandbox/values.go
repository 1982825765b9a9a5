package sandbox

import (
	"errors"
	"iter"
	"math"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

const spaces = " \t\n\v\f\r"

// maxNumeral is the length of the longest string that converts to a number. Conversion
// cannot be interrupted, and one call such as math.max may convert thousands of strings.
const maxNumeral = 1024

// FormatNumber prints f as C's %g does with so many digits.
func FormatNumber(f float64, digits int) string {
	text := strconv.FormatFloat(f, 'g', digits, 64)
	if !IsFinite(f) {
		return strings.ToLower(strings.TrimPrefix(text, "+"))
	}
	return text
}

// IsFinite says that f is neither infinite nor NaN.
func IsFinite(f float64) bool { return !math.IsInf(f, 0) && !math.IsNaN(f) }

// Text converts a value as Lua 5.1's tostring does, without metamethods.
func Text(v lua.LValue) string {
	if n, ok := v.(lua.LNumber); ok {
		return FormatNumber(float64(n), 14)
	}
	return v.String()
}

// ParseNumber reads a number as C's strtod does: a leading zero does not mean octal.
func ParseNumber(text string) (float64, bool) {
	if len(text) > maxNumeral {
		return 0, false
	}
	text = strings.Trim(text, spaces)
	if strings.ContainsAny(text, "xX") && !strings.ContainsAny(text, "pP") {
		text += "p0"
	}
	f, err := strconv.ParseFloat(text, 64)
	return f, !errors.Is(err, strconv.ErrSyntax) && !strings.Contains(text, "_")
}

// Truncate converts to an integer as amd64 does, on every platform.
func Truncate(f float64) int64 {
	if math.Abs(f) < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}

func toNumber(v lua.LValue) (float64, bool) {
	if s, ok := v.(lua.LString); ok {
		return ParseNumber(string(s))
	}
	n, ok := v.(lua.LNumber)
	return float64(n), ok
}

// StringArg returns the nth argument, which may also be a number.
func StringArg(l *lua.LState, n int) string {
	if !lua.LVCanConvToString(l.Get(n)) {
		l.TypeError(n, lua.LTString)
	}
	return Text(l.Get(n))
}

// NumberArg returns the nth argument, which may also be a numeric string.
func NumberArg(l *lua.LState, n int) float64 {
	f, ok := toNumber(l.Get(n))
	if !ok {
		l.TypeError(n, lua.LTNumber)
	}
	return f
}

// IntArg is NumberArg clamped to 32 bits, so that sums and products cannot overflow.
func IntArg(l *lua.LState, n int) int {
	f := NumberArg(l, n)
	if math.IsNaN(f) {
		return 0
	}
	return int(min(max(f, math.MinInt32), math.MaxInt32))
}

// OptIntArg is IntArg with a default.
func OptIntArg(l *lua.LState, n, absent int) int {
	if l.Get(n) == lua.LNil {
		return absent
	}
	return IntArg(l, n)
}

// Return pushes the results of a library function and returns their number.
func Return(l *lua.LState, results ...lua.LValue) int {
	for _, v := range results {
		l.Push(v)
	}
	return len(results)
}

// Pairs yields the entries of a table in the order of Lua's next.
func Pairs(t *lua.LTable) iter.Seq2[lua.LValue, lua.LValue] {
	return func(yield func(k, v lua.LValue) bool) {
		k, v := t.Next(lua.LNil)
		for k != lua.LNil && yield(k, v) {
			k, v = t.Next(k)
		}
	}
}

// call calls a function for one result.
func call(l *lua.LState, fn lua.LValue, args ...lua.LValue) lua.LValue {
	l.Push(fn)
	l.Call(Return(l, args...), 1)
	result := l.Get(-1)
	l.Pop(1)
	return result
}
