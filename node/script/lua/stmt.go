package lua

// flow says how a statement ended.
type flow uint8

const (
	onward   flow = iota
	broke         // out of the innermost loop
	returned      // the results are on the stack, from Thread.results on
	tailCall      // a Lua function and its arguments are there instead
)

type stmt interface{ exec(*Thread) flow }

type block struct {
	statements []stmt
	steps      int // the cost of running it, without the blocks inside it
}

func (s *block) exec(t *Thread) flow {
	t.Step(s.steps)
	for _, statement := range s.statements {
		if f := statement.exec(t); f != onward {
			return f
		}
	}
	return onward
}

func (e *call) exec(t *Thread) flow {
	at := e.prepare(t)
	t.call(at)
	t.stack = t.stack[:at]
	return onward
}

type localStmt struct {
	variables []*local
	values    []expr
}

func (s *localStmt) exec(t *Thread) flow {
	at := len(t.stack)
	t.pushList(s.values)
	t.declareAll(s.variables, at)
	return onward
}

// declareAll pops the stack from a position on into new variables.
func (t *Thread) declareAll(variables []*local, from int) {
	for i, variable := range variables {
		variable.declare(t, t.at(from+i))
	}
	t.stack = t.stack[:from]
}

type assignment struct {
	targets, values []expr
	line            int
}

// exec evaluates the targets' tables and keys, then the values, and then assigns from the right.
func (s *assignment) exec(t *Thread) flow {
	start := len(t.stack)
	for _, target := range s.targets {
		if field, ok := target.(*index); ok {
			t.push(field.object.eval(t))
			t.push(field.key.eval(t))
		}
	}
	values := len(t.stack)
	t.pushList(s.values)
	for i, parts := len(s.targets)-1, values; i >= 0; i-- {
		switch value := t.at(values + i); target := s.targets[i].(type) {
		case *local:
			if target.captured {
				t.stack[t.base+target.slot].(*cell).value = value
			} else {
				t.stack[t.base+target.slot] = value
			}
		case *upvalue:
			t.function.upvalues[target.index].value = value
		case *index:
			parts, t.line = parts-2, s.line
			t.setIndex(t.latest(target.object, parts), t.latest(target.key, parts+1), value, target.object)
		}
	}
	t.stack = t.stack[:start]
	return onward
}

// latest returns the value that e left at a position of the stack. A local is read again, as in operands.
func (t *Thread) latest(e expr, at int) Value {
	if variable, ok := e.(*local); ok {
		return variable.eval(t)
	}
	return t.stack[at]
}

type ifStmt struct{ branches []branch }

type branch struct {
	condition expr
	body      *block
}

func (s *ifStmt) exec(t *Thread) flow {
	for _, b := range s.branches {
		if Truth(b.condition.eval(t)) {
			return b.body.exec(t)
		}
	}
	return onward
}

type breakStmt struct{}

func (breakStmt) exec(*Thread) flow { return broke }

type returnStmt struct{ values []expr }

func (s *returnStmt) exec(t *Thread) flow {
	at := len(t.stack)
	var only *call
	if len(s.values) == 1 {
		only, _ = s.values[0].(*call)
	}
	if only == nil {
		t.pushList(s.values)
	} else if only.prepare(t); t.stack[at].(*Function).native != nil {
		t.call(at) // keeps this frame, whose line an error would name
	} else {
		t.results = at
		return tailCall
	}
	t.results = at
	return returned
}

// leaveLoop is how a loop ends after its body ended with f.
func leaveLoop(f flow) flow {
	if f == broke {
		return onward
	}
	return f
}

type whileStmt branch

func (s *whileStmt) exec(t *Thread) flow {
	for Truth(s.condition.eval(t)) {
		if f := s.body.exec(t); f != onward {
			return leaveLoop(f)
		}
	}
	return onward
}

type repeatStmt branch

func (s *repeatStmt) exec(t *Thread) flow {
	for {
		if f := s.body.exec(t); f != onward || Truth(s.condition.eval(t)) {
			return leaveLoop(f)
		}
	}
}

type numericFor struct {
	variable *local
	bounds   [3]expr
	body     *block
	line     int
}

func (s *numericFor) exec(t *Thread) flow {
	i, limit, step := s.evalBounds(t)
	// The reference implementation subtracts the step first, which shows in the rounding.
	for i = i - step + step; step > 0 && i <= limit || !(step > 0) && i >= limit; i += step {
		s.variable.declare(t, Number(i))
		if f := s.body.exec(t); f != onward {
			return leaveLoop(f)
		}
	}
	return onward
}

func (s *numericFor) evalBounds(t *Thread) (first, limit, step float64) {
	var numbers [3]float64
	var valid [3]bool
	for i, e := range s.bounds {
		numbers[i], valid[i] = ToNumber(e.eval(t))
	}
	for i, name := range [...]string{"initial value", "limit", "step"} {
		if t.line = s.line; !valid[i] {
			t.raiseAt(0, "'for' "+name+" must be a number")
		}
	}
	return numbers[0], numbers[1], numbers[2]
}

type genericFor struct {
	variables []*local
	values    []expr
	body      *block
	line      int
}

func (s *genericFor) exec(t *Thread) flow {
	state := len(t.stack)
	t.pushList(s.values)
	at := state + 3 // after the iterator, its state and the control value
	t.setTop(at)
	f := onward
	for f == onward {
		t.stack, t.line = append(t.stack, t.stack[state:at]...), s.line
		if t.callWithoutYield(at); t.at(at) == nil {
			break
		}
		t.stack[at-1] = t.stack[at]
		t.Step(len(s.variables) / 8)
		t.declareAll(s.variables, at)
		f = s.body.exec(t)
	}
	if f = leaveLoop(f); f == onward {
		t.stack = t.stack[:state]
	}
	return f
}
