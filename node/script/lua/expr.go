package lua

import (
	"fmt"
	"math/bits"
)

// expr is an expression. It leaves the thread's stack as high as it found it.
type expr interface{ eval(*Thread) Value }

// multiple is an expression that yields any number of values at the end of a list.
type multiple interface {
	expr
	pushAll(*Thread)
}

// pushList pushes the values of a list of expressions.
func (t *Thread) pushList(list []expr) {
	for i, e := range list {
		if i == len(list)-1 {
			if m, ok := e.(multiple); ok {
				m.pushAll(t)
				return
			}
		}
		t.push(e.eval(t))
	}
}

// operands evaluates two expressions. As in the reference implementation, a local on the left
// is read last, and so shows what a call on the right did to it.
func (t *Thread) operands(left, right expr) (a, b Value) {
	if variable, ok := left.(*local); ok {
		b = right.eval(t)
		return variable.eval(t), b
	}
	if c, ok := right.(*constant); ok {
		return left.eval(t), c.value
	}
	t.push(left.eval(t))
	b = right.eval(t)
	return t.pop(), b
}

// describe names a value in an error, by the expression that it came from if there is one.
func describe(e expr, v Value) string {
	kind, name := "", Value(nil)
	switch e := e.(type) {
	case *local:
		kind, name = "local", String(e.name)
	case *upvalue:
		kind, name = "upvalue", String(e.variable.name)
	case *index:
		if key, ok := e.key.(*constant); ok {
			kind, name = "field", key.value
		}
		if e.object == (globals{}) {
			kind = "global"
		}
	}
	if name, ok := name.(String); ok {
		return fmt.Sprintf("%s '%.80s' (a %s value)", kind, name, Type(v))
	}
	return "a " + Type(v) + " value"
}

type constant struct{ value Value }

func (e *constant) eval(*Thread) Value { return e.value }

// single is an expression in parentheses.
type single struct{ expr }

type globals struct{}

func (globals) eval(t *Thread) Value { return t.Globals }

// local is a variable, and every use of it in its own function.
type local struct {
	name     string
	slot     int
	captured bool // its slot holds a cell
}

func (e *local) eval(t *Thread) Value {
	v := t.stack[t.base+e.slot]
	if e.captured {
		return v.(*cell).value
	}
	return v
}

// declare makes a new instance of the variable.
func (e *local) declare(t *Thread, v Value) {
	if t.stack[t.base+e.slot] = v; e.captured {
		t.Charge(cellSize)
		t.stack[t.base+e.slot] = &cell{v}
	}
}

type upvalue struct {
	variable *local
	index    int
}

func (e *upvalue) eval(t *Thread) Value { return t.function.upvalues[e.index].value }

type varargs struct{}

func (varargs) eval(t *Thread) Value {
	if t.varargs == 0 {
		return nil
	}
	return t.stack[t.base-t.varargs]
}

func (varargs) pushAll(t *Thread) {
	t.Step(t.varargs / 8)
	t.stack = append(t.stack, t.stack[t.base-t.varargs:t.base]...)
}

// eval makes a closure.
func (e *prototype) eval(t *Thread) Value {
	t.Charge(functionSize + len(e.captures)*pointerSize)
	f := &Function{prototype: e, upvalues: make([]*cell, len(e.captures))}
	for i, capture := range e.captures {
		if variable, ok := capture.(*local); ok {
			f.upvalues[i] = t.stack[t.base+variable.slot].(*cell)
		} else {
			f.upvalues[i] = t.function.upvalues[capture.(*upvalue).index]
		}
	}
	return f
}

type index struct {
	object, key expr
	line        int
}

func (e *index) eval(t *Thread) Value {
	object, key := t.operands(e.object, e.key)
	t.line = e.line
	return t.index(object, key, e.object)
}

type call struct {
	callee expr
	method Value // the name after a colon, or nil
	args   []expr
	line   int
}

// prepare pushes the function and its arguments, and returns the position of the function.
func (e *call) prepare(t *Thread) int {
	at, callee := len(t.stack), e.callee.eval(t)
	if t.push(callee); e.method != nil {
		t.push(callee)
		t.line = e.line
		method := t.index(callee, e.method, e.callee)
		t.stack[at] = method
	}
	t.pushList(e.args)
	t.line = e.line
	if _, ok := t.stack[at].(*Function); !ok {
		origin := e.callee
		if e.method != nil {
			origin = &index{key: &constant{e.method}}
		}
		t.insertCallHandler(at, origin)
	}
	return at
}

func (e *call) pushAll(t *Thread) { t.call(e.prepare(t)) }

func (e *call) eval(t *Thread) Value {
	at := e.prepare(t)
	t.call(at)
	return t.takeFirst(at)
}

type logical struct {
	or          bool
	left, right expr
}

func (e *logical) eval(t *Thread) Value {
	if v := e.left.eval(t); Truth(v) == e.or {
		return v
	}
	return e.right.eval(t)
}

type unary struct {
	op      byte // the first of the operator
	operand expr
	line    int
}

func (e *unary) eval(t *Thread) Value {
	v := e.operand.eval(t)
	t.line = e.line
	switch e.op {
	case '-':
		return t.negate(v, e.operand)
	case '#':
		return t.length(v, e.operand)
	}
	return Bool(!Truth(v))
}

type arithmetic struct {
	op          byte
	left, right expr
	line        int
}

func (e *arithmetic) eval(t *Thread) Value {
	a, b := t.operands(e.left, e.right)
	if x, ok := a.(Number); ok {
		if y, ok := b.(Number); ok {
			return Number(calculate(e.op, float64(x), float64(y)))
		}
	}
	t.line = e.line
	return t.coerce(e, a, b)
}

type equality struct {
	want        bool
	left, right expr
	line        int
}

func (e *equality) eval(t *Thread) Value {
	a, b := t.operands(e.left, e.right)
	t.line = e.line
	return Bool(t.equal(a, b) == e.want)
}

type comparison struct {
	greater, orEqual bool
	left, right      expr
	line             int
}

func (e *comparison) eval(t *Thread) Value {
	a, b := t.operands(e.left, e.right)
	if t.line = e.line; e.greater {
		a, b = b, a
	}
	return Bool(t.Less(a, b, e.orEqual))
}

type concatenation struct {
	operands []expr
	line     int
}

func (e *concatenation) eval(t *Thread) Value {
	at := len(t.stack)
	for _, operand := range e.operands {
		t.push(operand.eval(t))
	}
	t.line = e.line
	return t.concatenate(at, e.operands)
}

// itemBatch is how many positional fields are stored at once. That decides which wins in {[1]=a, b}.
const itemBatch = 50

type constructor struct {
	fields []field
	items  int      // the fields without a key
	rest   multiple // follows them; may be nil
	line   int
}

type field struct{ key, value expr }

func (e *constructor) eval(t *Thread) Value {
	tab := t.NewTable(roundItems(e.items), len(e.fields)-e.items)
	t.push(tab)
	pending, stored := len(t.stack), 0
	for _, f := range e.fields {
		if f.key != nil {
			key, value := t.operands(f.key, f.value)
			t.line = e.line
			t.Set(tab, key, value)
		} else if t.push(f.value.eval(t)); len(t.stack)-pending == itemBatch {
			stored = t.storeItems(tab, stored, pending)
		}
	}
	if e.rest != nil {
		e.rest.pushAll(t)
	}
	t.storeItems(tab, stored, pending)
	return t.pop()
}

// roundItems rounds up to four significant bits, as the reference implementation's bytecode does.
func roundItems(n int) int {
	shift := max(0, bits.Len(uint(n))-4)
	return (n + 1<<shift - 1) >> shift << shift
}

// storeItems moves the stack from a position on to the array, after so many items.
func (t *Thread) storeItems(tab *Table, stored, from int) int {
	end := stored + len(t.stack) - from
	if end > len(tab.array) {
		if cap(tab.entries) > 0 {
			t.layoutOf(tab).resize(t, tab, end, cap(tab.entries))
		}
		tab.resize(t, end, cap(tab.entries))
	}
	for i, v := range t.stack[from:] {
		t.SetItem(tab, stored+i+1, v)
	}
	t.stack = t.stack[:from]
	return end
}
