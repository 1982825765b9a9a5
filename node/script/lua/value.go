package lua

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"shardkv/internal/base/libm"
)

// Value is a Lua value. Go's nil is Lua's, and Go's == is rawequal.
type Value interface{ typeName() string }

// The types of values, with Table, Function and Thread.
type (
	Bool   bool
	Number float64
	String string
	// Null is the only userdata: cjson.null.
	Null struct{}
)

// cell holds a local that a closure captures. Programs never see one.
type cell struct{ value Value }

func (Bool) typeName() string      { return "boolean" }
func (Number) typeName() string    { return "number" }
func (String) typeName() string    { return "string" }
func (Null) typeName() string      { return "userdata" }
func (*Table) typeName() string    { return "table" }
func (*Function) typeName() string { return "function" }
func (*Thread) typeName() string   { return "thread" }
func (*cell) typeName() string     { return "upvalue" }

// Type is Lua's function type.
func Type(v Value) string {
	if v == nil {
		return "nil"
	}
	return v.typeName()
}

// Truth says that v is neither nil nor false.
func Truth(v Value) bool {
	if b, ok := v.(Bool); ok {
		return bool(b)
	}
	return v != nil
}

// ToString converts a string or a number.
func ToString(v Value) (string, bool) {
	switch v := v.(type) {
	case String:
		return string(v), true
	case Number:
		return FormatNumber(float64(v), 14), true
	}
	return "", false
}

// Text is tostring without metamethods.
func Text(v Value) string {
	switch v := v.(type) {
	case nil:
		return "nil"
	case Bool:
		return strconv.FormatBool(bool(v))
	case Null:
		return "userdata: (nil)"
	case Number, String:
		s, _ := ToString(v)
		return s
	}
	return fmt.Sprintf("%s: %p", Type(v), v)
}

// ToNumber converts a number or a numeric string.
func ToNumber(v Value) (float64, bool) {
	switch v := v.(type) {
	case Number:
		return float64(v), true
	case String:
		return ParseNumber(string(v))
	}
	return 0, false
}

// FormatNumber prints f as C's %g does with so many digits.
func FormatNumber(f float64, digits int) string {
	if n := int64(f); digits >= 14 && math.Abs(f) < 1e14 && n != 0 && float64(n) == f {
		return strconv.FormatInt(n, 10)
	}
	if IsFinite(f) {
		return strconv.FormatFloat(f, 'g', digits, 64)
	}
	text := "-inf"
	if math.IsNaN(f) {
		text = "-nan"
	}
	if math.Signbit(f) {
		return text
	}
	return text[1:]
}

// IsFinite says that f is neither infinite nor NaN.
func IsFinite(f float64) bool { return !math.IsInf(f, 0) && !math.IsNaN(f) }

// Spaces are the bytes that C's isspace accepts.
const Spaces = " \t\n\v\f\r"

// MaxNumeral is the length of the longest string that converts to a number. Conversion
// cannot be interrupted, and one call such as math.max may convert thousands of strings.
const MaxNumeral = 1024

// CString returns what C sees of s: the bytes before the first zero.
func CString(s string) string {
	s, _, _ = strings.Cut(s, "\x00")
	return s
}

// ParseNumber reads a number as C's strtod does: a leading zero does not mean octal.
func ParseNumber(text string) (float64, bool) {
	if len(text) > MaxNumeral {
		return 0, false
	}
	text = strings.Trim(CString(text), Spaces)
	switch {
	case strings.EqualFold(text, "nan"), strings.EqualFold(text, "+nan"):
		return libm.NaN, true
	case strings.EqualFold(text, "-nan"):
		return math.Copysign(libm.NaN, -1), true
	case strings.ContainsAny(text, "xX") && !strings.ContainsAny(text, "pP"):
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

// Unsigned is Truncate for 64 bits without a sign.
func Unsigned(f float64) uint64 {
	switch {
	case f >= 1<<64:
		return 0
	case f >= 0:
		return uint64(f)
	}
	return uint64(Truncate(f))
}
