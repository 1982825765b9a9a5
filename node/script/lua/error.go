package lua

import (
	"fmt"
	"strconv"
)

// Error is a Lua error. It travels as a panic.
type Error struct {
	Value    Value
	Position string // of the innermost Lua function, as in "name:3"
}

func (e *Error) Error() string { return Text(e.Value) }

// frameAt returns the frame so many calls below the running one.
func (t *Thread) frameAt(depth int) *frame {
	if depth == 0 {
		return &t.frame
	}
	return &t.callers[len(t.callers)-depth]
}

func (f *frame) position() string {
	if !f.isLua() {
		return ""
	}
	return f.function.prototype.program.chunk + ":" + strconv.Itoa(f.line)
}

// Where returns the prefix for an error at a level: 0 is the running function, 1 its caller.
// It is empty for a native function, and for one that a tail call replaced.
func (t *Thread) Where(level int) string {
	for depth := 0; depth <= len(t.callers) && level >= 0; depth++ {
		f := t.frameAt(depth)
		if level == 0 && f.isLua() {
			return f.position() + ": "
		}
		level -= 1 + f.tailCalls
	}
	return ""
}

// Raise raises an error. It does not return.
func (t *Thread) Raise(v Value) {
	e := &Error{Value: v}
	for depth := 0; depth <= len(t.callers) && e.Position == ""; depth++ {
		e.Position = t.frameAt(depth).position()
	}
	panic(e)
}

func (t *Thread) raiseAt(level int, text string) { t.Raise(t.NewString(t.Where(level) + text)) }

// Errorf raises an error at the caller of a native function. It does not return.
func (t *Thread) Errorf(format string, args ...any) { t.raiseAt(1, fmt.Sprintf(format, args...)) }

// catch runs fn and returns the Lua error that it raised. It lets an abort pass.
func (t *Thread) catch(fn func()) (failure *Error) {
	defer func() {
		if t.err != nil || t.status == stopping {
			return
		}
		switch caught := recover().(type) {
		case nil:
		case *Error:
			failure = caught
		default:
			t.Abort(fmt.Errorf("script failed in the interpreter: %v", caught))
		}
	}()
	fn()
	return nil
}

// nest counts a pcall or a resume. The caller decrements nesting.
func (t *Thread) nest() {
	if t.nesting++; t.nesting > maxNesting {
		t.Abort(errStack)
	}
}

// ProtectedCall calls a value. It adds true and all results, or false and the error, to the
// results of the running native function, and returns their number.
func (t *Thread) ProtectedCall(fn Value, args ...Value) int {
	t.nest()
	start, depth, barriers := len(t.stack), len(t.callers), t.barriers
	t.stack = append(append(t.stack, Bool(true), fn), args...)
	if failure := t.catch(func() { t.callWithoutYield(start + 1) }); failure != nil {
		t.Step(errorSteps + len(t.callers) - depth)
		t.unwind(depth)
		t.stack, t.barriers = append(t.stack[:start], Bool(false), failure.Value), barriers
	}
	t.nesting--
	return len(t.stack) - start
}
