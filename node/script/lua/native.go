package lua

import (
	"fmt"
	"strings"
)

// MaxResults is how many arguments and results a native function may have together, as in Lua 5.1.
const MaxResults = 8000

// NumArgs returns the number of arguments of the running native function.
func (t *Thread) NumArgs() int { return t.args }

// Args returns the arguments from the nth on, counted from 1. They are valid until the next call.
func (t *Thread) Args(n int) []Value { return t.stack[t.base+min(n-1, t.args) : t.base+t.args] }

// Arg returns the nth argument, or nil if there are fewer.
func (t *Thread) Arg(n int) Value {
	if n > t.args {
		return nil
	}
	return t.stack[t.base+n-1]
}

// Push adds a result.
func (t *Thread) Push(v Value) {
	if len(t.stack)-t.base >= MaxResults {
		t.Errorf("too many results")
	}
	t.push(v)
}

// Return adds results and returns their number.
func (t *Thread) Return(results ...Value) int {
	t.stack = append(t.stack, results...)
	return len(results)
}

// Results returns the last n results. They are valid until the next call.
func (t *Thread) Results(n int) []Value { return t.stack[len(t.stack)-n:] }

// Drop removes the last n results.
func (t *Thread) Drop(n int) { t.stack = t.stack[:len(t.stack)-n] }

// ArgError raises an error about the nth argument.
func (t *Thread) ArgError(n int, text string) {
	t.Errorf("bad argument #%d to '%s' (%s)", n, t.function.name, text)
}

// TypeError raises an error about the type of the nth argument.
func (t *Thread) TypeError(n int, want string) {
	got := "no value"
	if n <= t.args {
		got = Type(t.Arg(n))
	}
	t.ArgError(n, fmt.Sprintf("%s expected, got %s", want, got))
}

// AnyArg returns the nth argument, which may be nil but not missing.
func (t *Thread) AnyArg(n int) Value {
	if n > t.args {
		t.ArgError(n, "value expected")
	}
	return t.Arg(n)
}

// TypedArg returns the nth argument, which must be a T.
func TypedArg[T Value](t *Thread, n int) T {
	v, ok := t.Arg(n).(T)
	if !ok {
		t.TypeError(n, v.typeName())
	}
	return v
}

// TableArg returns the nth argument, a table.
func (t *Thread) TableArg(n int) *Table { return TypedArg[*Table](t, n) }

// StringArg returns the nth argument, which may also be a number.
func (t *Thread) StringArg(n int) string {
	s, ok := ToString(t.Arg(n))
	if !ok {
		t.TypeError(n, "string")
	}
	return s
}

// NumberArg returns the nth argument, which may also be a numeric string.
func (t *Thread) NumberArg(n int) float64 {
	t.Scan(t.Arg(n))
	f, ok := ToNumber(t.Arg(n))
	if !ok {
		t.TypeError(n, "number")
	}
	return f
}

// LongArg is NumberArg as a C long.
func (t *Thread) LongArg(n int) int { return int(Truncate(t.NumberArg(n))) }

// OptLongArg is LongArg with a default.
func (t *Thread) OptLongArg(n, absent int) int {
	if t.Arg(n) == nil {
		return absent
	}
	return t.LongArg(n)
}

// IntArg is NumberArg as a C int: it wraps around at 32 bits.
func (t *Thread) IntArg(n int) int { return int(int32(t.LongArg(n))) }

// OptIntArg is IntArg with a default.
func (t *Thread) OptIntArg(n, absent int) int { return int(int32(t.OptLongArg(n, absent))) }

// NewString returns a copy of s. A part of a longer string would keep all of that in memory, unseen.
func (t *Thread) NewString(s string) Value {
	t.ChargeString(len(s))
	return String(strings.Clone(s))
}

// Append adds to a string that is being built, within the limits.
func (t *Thread) Append(b []byte, s string) []byte {
	size := len(b) + len(s)
	if t.Step(1 + len(s)/bytesPerStep); size > MaxString {
		t.Abort(errMemory)
	}
	if size > cap(b) {
		room := min(max(size, 2*cap(b), 32), MaxString)
		t.Charge(room - cap(b))
		b = append(make([]byte, 0, room), b...)
	}
	return append(b, s...)
}

// Finish returns the string that was built.
func (t *Thread) Finish(b []byte) Value {
	t.ChargeString(len(b))
	return String(b)
}
