package lua

const unaryPriority = 8

// priorities returns how tightly a binary operator binds its left and its right operand.
func priorities(kind string) (left, right int) {
	switch kind {
	case "or":
		return 1, 1
	case "and":
		return 2, 2
	case "<", ">", "<=", ">=", "==", "~=":
		return 3, 3
	case "..":
		return 5, 5 // parsed as a list, so that a long one needs no recursion
	case "+", "-":
		return 6, 6
	case "*", "/", "%":
		return 7, 7
	case "^":
		return 10, 9
	}
	return 0, 0
}

func (p *parser) expression() expr { return p.subexpression(0) }

func (p *parser) expressions() []expr {
	list := []expr{p.expression()}
	for p.accept(",") {
		list = append(list, p.expression())
	}
	return list
}

// subexpression parses the operators that bind more tightly than limit.
func (p *parser) subexpression(limit int) (e expr) {
	defer p.ascend(p.descend())
	if op := p.kind; p.accept("not") || p.accept("-") || p.accept("#") {
		e = p.unary(op[0], p.subexpression(unaryPriority))
	} else {
		e = p.simple()
	}
	for {
		op := p.kind
		left, right := priorities(op)
		if left <= limit {
			return e
		}
		p.height++
		e = p.binary(op, e, right)
	}
}

func (p *parser) binary(op string, left expr, priority int) expr {
	p.next()
	right := p.subexpression(priority)
	switch op {
	case "and", "or":
		return p.logical(op == "or", left, right)
	case "<", ">", "<=", ">=":
		return &comparison{op[0] == '>', len(op) == 2, left, right, p.lastLine}
	case "==", "~=":
		return &equality{op == "==", left, right, p.lastLine}
	case "..":
		operands := []expr{left, right}
		for p.accept("..") {
			operands = append(operands, p.subexpression(priority))
		}
		return &concatenation{operands, p.lastLine}
	}
	return p.arithmetic(op[0], left, right)
}

func (p *parser) simple() expr {
	switch value, line := p.value, p.line; {
	case p.accept(kindNumber), p.accept(kindString), p.accept("nil"):
		return p.constant(value)
	case p.accept("true"):
		return &constant{Bool(true)}
	case p.accept("false"):
		return &constant{Bool(false)}
	case p.kind == "...":
		if !p.scope.vararg {
			p.fail("cannot use '...' outside a vararg function")
		}
		p.next()
		p.scope.usesDots = true
		return varargs{}
	case p.kind == "{":
		return p.constructor()
	case p.accept("function"):
		return p.functionBody(false, line)
	}
	e, _ := p.suffixed()
	return e
}

// primary parses a name or an expression in parentheses.
func (p *parser) primary() expr {
	if p.kind == kindName {
		return p.variable(p.name())
	}
	line := p.line
	if !p.accept("(") {
		p.fail("unexpected symbol")
	}
	e := p.expression()
	p.closing(")", "(", line)
	return firstValue(e)
}

// suffixed parses a primary expression with its fields and calls.
func (p *parser) suffixed() (e expr, assignable bool) {
	assignable = p.kind == kindName
	for e = p.primary(); ; p.height++ {
		switch {
		case p.accept("."):
			key := &constant{String(p.name())}
			e, assignable = &index{e, key, p.lastLine}, true
		case p.accept("["):
			key := p.expression()
			p.expect("]")
			e, assignable = &index{e, key, p.lastLine}, true
		case p.accept(":"):
			e, assignable = p.call(e, String(p.name())), false
		case p.kind == "(", p.kind == "{", p.kind == kindString:
			e, assignable = p.call(e, nil), false
		default:
			return e, assignable
		}
	}
}

func (p *parser) call(callee expr, method Value) expr {
	p.grow(tokenSize)
	c := &call{callee: callee, method: method, line: p.line}
	if p.kind == "{" || p.kind == kindString {
		defer p.ascend(p.descend())
		c.args = []expr{p.simple()}
		return c
	}
	if p.kind == "(" && p.line != p.lastLine {
		p.fail("ambiguous syntax (function call x new statement)")
	}
	if p.expect("("); p.kind != ")" {
		c.args = p.expressions()
	}
	p.closing(")", "(", c.line)
	return c
}

func (p *parser) constructor() expr {
	c := &constructor{line: p.line}
	p.expect("{")
	for more := true; more && p.kind != "}"; more = p.accept(",") || p.accept(";") {
		key := p.fieldKey()
		if c.fields = append(c.fields, field{key, p.expression()}); key == nil {
			c.items++
		}
	}
	p.closing("}", "{", c.line)
	if n := len(c.fields) - 1; n >= 0 && c.fields[n].key == nil {
		if rest, ok := c.fields[n].value.(multiple); ok {
			c.fields, c.items, c.rest = c.fields[:n], c.items-1, rest
		}
	}
	return c
}

// fieldKey parses a field up to its "="; nil for a positional one.
func (p *parser) fieldKey() (key expr) {
	if p.accept("[") {
		key = p.expression()
		p.expect("]")
	} else if p.kind == kindName && p.following() == "=" {
		key = &constant{String(p.name())}
	} else {
		if p.kind == kindName {
			p.skipSpace() // having looked ahead, the reference implementation lets a call's "(" start a line
		}
		return nil
	}
	p.expect("=")
	return key
}

// following returns the kind of the token after the current one.
func (l lexer) following() string {
	l.advance()
	return l.kind
}
