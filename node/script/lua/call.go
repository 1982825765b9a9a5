package lua

import (
	"iter"
	"slices"
)

// Native is a function written in Go. It pushes its results and returns their number.
type Native func(*Thread) int

// Function is a closure or a native function.
type Function struct {
	prototype *prototype
	upvalues  []*cell
	native    Native
	name      string // of a native function
	mark      uint32
}

// NewNative returns a function for a library. Nothing is charged.
func NewNative(name string, fn Native) *Function { return &Function{name: name, native: fn} }

// NewClosure returns a native function that refers to some values, which so count as reachable.
func (t *Thread) NewClosure(fn Native, values ...Value) *Function {
	t.Charge(nativeSize)
	f := NewNative("?", fn)
	for _, v := range values {
		f.upvalues = append(f.upvalues, &cell{v})
	}
	return f
}

// Load makes a function of a program.
func (t *Thread) Load(p *Program) *Function {
	t.Charge(functionSize + p.cost)
	return &Function{prototype: p.main}
}

// IsNative says that the function is written in Go.
func (f *Function) IsNative() bool { return f.native != nil }

// frame is a call in progress.
type frame struct {
	function  *Function // nil at the bottom of a thread
	base      int       // the position of the first local, or of a native function's first argument
	varargs   int       // the number of values of "...", which lie below base
	args      int       // the number of a native function's arguments
	line      int
	tailCalls int // the callers that this frame has replaced
	goStack   int // estimated bytes of Go stack, up to and including this call
	allocated int // bytes charged by this call itself
}

func (f *frame) isLua() bool { return f.function != nil && f.function.native == nil }

func (t *Thread) push(v Value) { t.stack = append(t.stack, v) }

func (t *Thread) pop() Value { return t.takeFirst(len(t.stack) - 1) }

// at returns the value at a position of the stack, or nil above its top.
func (t *Thread) at(position int) Value {
	if position >= len(t.stack) {
		return nil
	}
	return t.stack[position]
}

// takeFirst pops the stack from a position on, and returns the first of those values.
func (t *Thread) takeFirst(from int) Value {
	v := t.at(from)
	t.stack = t.stack[:from]
	return v
}

// setTop pops values or pushes nils.
func (t *Thread) setTop(top int) {
	for len(t.stack) < top {
		t.push(nil)
	}
	t.stack = t.stack[:top]
}

// insertCallHandler puts the __call of a value that is no function before it.
func (t *Thread) insertCallHandler(at int, origin expr) {
	handler, ok := t.Metamethod(t.stack[at], String("__call")).(*Function)
	if !ok {
		t.typeError("call", origin, t.stack[at])
	}
	t.stack = slices.Insert(t.stack, at, Value(handler))
}

// call replaces the function at a position of the stack, and the arguments above it, with its results.
func (t *Thread) call(at int) {
	if len(t.callers) == maxCalls {
		t.Abort(errStack)
	}
	t.callers = append(t.callers, t.frame)
	below := t.goStack
	for tailCalls, f := 0, tailCall; f == tailCall; tailCalls++ {
		fn := t.stack[at].(*Function)
		t.frame = frame{function: fn, base: at + 1, args: len(t.stack) - at - 1, tailCalls: tailCalls, goStack: below + callStackSize}
		if fn.native != nil {
			t.Step(1 + t.args/8)
			t.Recurse(nativeLevels)
			t.goStack += nativeLevels * levelStackSize
			n := fn.native(t)
			f, t.results = returned, len(t.stack)-n
		} else if f = t.run(fn.prototype, below); f == onward {
			t.results = len(t.stack)
		}
		t.stack = append(t.stack[:at], t.stack[t.results:]...)
	}
	t.unwind(len(t.callers) - 1)
}

// unwind returns to the frame that had so many callers.
func (t *Thread) unwind(depth int) {
	if depth < len(t.callers) {
		t.frame, t.callers = t.callers[depth], t.callers[:depth]
	}
}

// run runs a Lua function whose caller uses so many bytes of Go stack.
func (t *Thread) run(p *prototype, below int) flow {
	t.goStack += p.height * nodeStackSize
	if params := len(p.params); !p.vararg || t.args <= params {
		t.setTop(t.base + params)
	} else {
		t.stack = append(t.stack, t.stack[t.base:t.base+params]...)
		t.base, t.varargs = t.base+t.args, t.args-params
	}
	t.setTop(t.base + p.slots)
	t.Step(p.slots / 8)
	t.Recurse(0)
	for _, param := range p.params {
		param.declare(t, t.stack[t.base+param.slot])
	}
	if p.argTable != nil {
		p.argTable.declare(t, t.argTable(p))
	}
	if t == t.main && below <= borrowedStack && t.goStack > borrowedStack {
		return t.execOnNewStack(p.body)
	}
	return p.body.exec(t)
}

func (t *Thread) argTable(p *prototype) Value {
	if p.usesDots {
		return nil
	}
	tab := t.NewTable(t.varargs, 1)
	copy(tab.array, t.stack[t.base-t.varargs:])
	tab.set(t, String("n"), Number(t.varargs))
	return tab
}

// execOnNewStack keeps deep recursion off the goroutine that started the run, which would hold
// on to the large stack long after the run had given its memory back.
func (t *Thread) execOnNewStack(body *block) flow {
	next, stop := iter.Pull(func(yield func(flow) bool) { yield(body.exec(t)) })
	defer stop()
	f, _ := next()
	return f
}

// callWithoutYield is call for any value, where Lua 5.1 lets no coroutine yield.
func (t *Thread) callWithoutYield(at int) {
	if _, ok := t.stack[at].(*Function); !ok {
		t.insertCallHandler(at, nil)
	}
	t.barriers++
	t.call(at)
	t.barriers--
}

// Call calls a value for its first result.
func (t *Thread) Call(fn Value, args ...Value) Value {
	at := len(t.stack)
	t.stack = append(append(t.stack, fn), args...)
	t.callWithoutYield(at)
	return t.takeFirst(at)
}
