package lua

import (
	"math"
	"strings"

	"shardkv/internal/base/libm"
)

const maxMetaChain = 100 // of __index or __newindex

// Metamethod returns a field of a value's metatable.
func (t *Thread) Metamethod(v, event Value) Value {
	if meta := t.Metatable(v); meta != nil {
		return meta.Get(event)
	}
	return nil
}

// Metatable returns nil for a value that has none.
func (t *Thread) Metatable(v Value) *Table {
	switch v := v.(type) {
	case *Table:
		return v.Meta
	case String:
		return t.StringMeta
	}
	return nil
}

// Index is object[key].
func (t *Thread) Index(object, key Value) Value { return t.index(object, key, nil) }

// index takes the expression that the object came from, for the wording of an error. So do the other operators.
func (t *Thread) index(object, key Value, origin expr) Value {
	for range maxMetaChain {
		t.Scan(key)
		tab, isTable := object.(*Table)
		if isTable {
			if v := tab.Get(key); v != nil || tab.Meta == nil {
				return v
			}
		}
		switch handler := t.Metamethod(object, String("__index")).(type) {
		case nil:
			if !isTable {
				t.typeError("index", origin, object)
			}
			return nil
		case *Function:
			return t.Call(handler, object, key)
		default:
			object, origin = handler, nil
		}
	}
	t.raiseAt(0, "loop in gettable")
	return nil
}

func (t *Thread) setIndex(object, key, value Value, origin expr) {
	for range maxMetaChain {
		tab, ok := object.(*Table)
		if !ok {
			t.typeError("index", origin, object)
		}
		t.checkKey(tab, key)
		handler := t.Metamethod(tab, String("__newindex"))
		if handler == nil || tab.Get(key) != nil {
			tab.set(t, key, value)
			return
		}
		tab.set(t, key, nil) // the reference implementation makes room for the key in any case
		if _, ok := handler.(*Function); ok {
			t.Call(handler, tab, key, value)
			return
		}
		object, origin = handler, nil
	}
	t.raiseAt(0, "loop in settable")
}

func (t *Thread) typeError(operation string, origin expr, v Value) {
	t.raiseAt(0, "attempt to "+operation+" "+describe(origin, v))
}

func calculate(op byte, a, b float64) float64 {
	switch op {
	case '+':
		return a + b
	case '-':
		return a - b
	case '*':
		return a * b
	case '/':
		return a / b
	case '%':
		return a - float64(math.Floor(a/b)*b) // the conversion forbids a fused multiply-add
	}
	return libm.Pow(a, b)
}

var arithmeticEvents = map[byte]Value{
	'+': String("__add"), '-': String("__sub"), '*': String("__mul"), '/': String("__div"), '%': String("__mod"), '^': String("__pow"),
}

// eitherMetamethod returns that of the first operand that has one.
func (t *Thread) eitherMetamethod(a, b, event Value) Value {
	if handler := t.Metamethod(a, event); handler != nil {
		return handler
	}
	return t.Metamethod(b, event)
}

// coerce is arithmetic on operands that are not both numbers.
func (t *Thread) coerce(e *arithmetic, a, b Value) Value {
	t.Step(numeralSteps)
	x, numeric := ToNumber(a)
	if y, ok := ToNumber(b); ok && numeric {
		return Number(calculate(e.op, x, y))
	}
	handler := t.eitherMetamethod(a, b, arithmeticEvents[e.op])
	if handler == nil && numeric {
		t.typeError("perform arithmetic on", e.right, b)
	} else if handler == nil {
		t.typeError("perform arithmetic on", e.left, a)
	}
	return t.Call(handler, a, b)
}

func (t *Thread) negate(v Value, origin expr) Value {
	if _, ok := v.(String); ok {
		t.Step(numeralSteps)
	}
	if x, ok := ToNumber(v); ok {
		return Number(-x)
	}
	handler := t.Metamethod(v, String("__unm"))
	if handler == nil {
		t.typeError("perform arithmetic on", origin, v)
	}
	return t.Call(handler, v, v)
}

func (t *Thread) length(v Value, origin expr) Value {
	switch v := v.(type) {
	case String:
		return Number(len(v))
	case *Table:
		return Number(t.Len(v))
	}
	t.typeError("get length of", origin, v)
	return nil
}

// sharedMetamethod returns one that both operands have.
func (t *Thread) sharedMetamethod(a, b, event Value) Value {
	handler := t.Metamethod(a, event)
	if t.Scan(handler); handler != nil && handler == t.Metamethod(b, event) {
		return handler
	}
	return nil
}

func (t *Thread) equal(a, b Value) bool {
	if t.Scan(a); a == b {
		return true
	}
	if _, ok := a.(*Table); !ok {
		return false
	}
	handler := t.sharedMetamethod(a, b, String("__eq"))
	return handler != nil && Truth(t.Call(handler, a, b))
}

// Less is a < b, or a <= b.
func (t *Thread) Less(a, b Value, orEqual bool) bool {
	switch x := a.(type) {
	case Number:
		if y, ok := b.(Number); ok {
			return x < y || orEqual && x == y
		}
	case String:
		if y, ok := b.(String); ok {
			t.Scan(a)
			return x < y || orEqual && x == y
		}
	}
	if orEqual {
		if handler := t.sharedMetamethod(a, b, String("__le")); handler != nil {
			return Truth(t.Call(handler, a, b))
		}
	}
	handler := t.sharedMetamethod(a, b, String("__lt"))
	switch {
	case handler == nil && Type(a) == Type(b):
		t.raiseAt(0, "attempt to compare two "+Type(a)+" values")
	case handler == nil:
		t.raiseAt(0, "attempt to compare "+Type(a)+" with "+Type(b))
	case orEqual:
		return !Truth(t.Call(handler, b, a))
	}
	return Truth(t.Call(handler, a, b))
}

func isText(v Value) bool {
	switch v.(type) {
	case String, Number:
		return true
	}
	return false
}

// concatenate pops the stack from a position on, and joins the values from the right.
func (t *Thread) concatenate(from int, origins []expr) Value {
	for last := len(t.stack) - 1; last > from; last = len(t.stack) - 1 {
		first := last + 1
		for first > from && isText(t.stack[first-1]) {
			first--
		}
		var result Value
		if first < last {
			result = t.join(t.stack[first:])
		} else {
			first = last - 1
			result = t.concatByMetamethod(t.stack[first], t.stack[last], origins[first-from:])
		}
		t.stack = append(t.stack[:first], result)
	}
	return t.pop()
}

func (t *Thread) join(values []Value) Value {
	parts, size := make([]string, 0, 8), 0
	for _, v := range values {
		part, _ := ToString(v)
		parts, size = append(parts, part), size+len(part)
	}
	if first, ok := values[0].(String); ok && len(first) == size {
		return values[0] // appending nothing takes no copy
	}
	t.ChargeString(size)
	return String(strings.Join(parts, ""))
}

func (t *Thread) concatByMetamethod(a, b Value, origins []expr) Value {
	handler := t.eitherMetamethod(a, b, String("__concat"))
	if handler == nil && isText(a) {
		t.typeError("concatenate", origins[1], b)
	} else if handler == nil {
		t.typeError("concatenate", origins[0], a)
	}
	return t.Call(handler, a, b)
}
