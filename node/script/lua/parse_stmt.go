package lua

func (p *parser) atBlockEnd() bool {
	return p.kind == "end" || p.kind == "else" || p.kind == "elseif" || p.kind == "until" || p.kind == kindEOF
}

func (p *parser) block() *block {
	outer := len(p.scope.locals)
	b := p.statements()
	p.closeScope(outer)
	return b
}

// statements parses a block and leaves its locals in scope.
func (p *parser) statements() *block {
	defer p.ascend(p.descend())
	b, outer := &block{}, p.tokens
	p.tokens = 0
	for last := false; !last && !p.atBlockEnd(); p.accept(";") {
		last = p.kind == "return" || p.kind == "break"
		b.statements = append(b.statements, p.statement())
	}
	b.steps, p.tokens = 1+p.tokens/tokensPerStep, outer
	return b
}

func (p *parser) statement() stmt {
	defer p.ascend(p.descend())
	switch line := p.line; {
	case p.accept("if"):
		return p.ifStatement(line)
	case p.accept("while"):
		before := p.tokens
		s := &whileStmt{condition: p.condition()}
		_, s.body = p.loopBody("while", line)
		s.body.steps += (p.tokens - before) / tokensPerStep
		return s
	case p.accept("do"):
		b := p.block()
		p.closing("end", "do", line)
		return b
	case p.accept("for"):
		return p.forStatement(line)
	case p.accept("repeat"):
		return p.repeatStatement(line)
	case p.accept("function"):
		return p.functionStatement(line)
	case p.accept("local"):
		return p.localStatement()
	case p.accept("return"):
		if p.atBlockEnd() || p.kind == ";" {
			return &returnStmt{}
		}
		return &returnStmt{p.expressions()}
	case p.accept("break"):
		if p.scope.loops == 0 {
			p.fail("no loop to break")
		}
		return breakStmt{}
	}
	return p.callOrAssignment()
}

func (p *parser) ifStatement(line int) stmt {
	s := &ifStmt{}
	for more := true; more; more = p.accept("elseif") {
		condition := p.condition()
		p.expect("then")
		s.branches = append(s.branches, branch{condition, p.block()})
	}
	if p.accept("else") {
		s.branches = append(s.branches, branch{&constant{Bool(true)}, p.block()})
	}
	p.closing("end", "if", line)
	return s
}

func (p *parser) loopBody(opener string, line int, names ...string) ([]*local, *block) {
	p.expect("do")
	outer := len(p.scope.locals)
	variables := p.declare(names...)
	p.scope.loops++
	body := p.block()
	p.scope.loops--
	p.closeScope(outer)
	p.closing("end", opener, line)
	return variables, body
}

func (p *parser) repeatStatement(line int) stmt {
	outer := len(p.scope.locals)
	p.scope.loops++
	s := &repeatStmt{body: p.statements()}
	p.scope.loops--
	p.closing("until", "repeat", line)
	before := p.tokens
	s.condition = p.condition()
	s.body.steps += (p.tokens - before) / tokensPerStep
	p.closeScope(outer)
	return s
}

func (p *parser) nameList() []string {
	names := []string{p.name()}
	for p.accept(",") {
		names = append(names, p.name())
	}
	return names
}

func (p *parser) forStatement(line int) stmt {
	names := p.nameList()
	if len(names) > 1 || !p.accept("=") {
		p.expect("in")
		s := &genericFor{values: p.expressions(), line: line}
		s.variables, s.body = p.loopBody("for", line, names...)
		return s
	}
	s := &numericFor{line: line}
	s.bounds[0] = p.expression()
	p.expect(",")
	if s.bounds[1], s.bounds[2] = p.expression(), (&constant{Number(1)}); p.accept(",") {
		s.bounds[2] = p.expression()
	}
	variables, body := p.loopBody("for", line, names...)
	s.variable, s.body = variables[0], body
	return s
}

func (p *parser) functionStatement(line int) stmt {
	target, method := p.variable(p.name()), false
	for !method && (p.kind == "." || p.kind == ":") {
		method = p.kind == ":"
		p.next()
		p.height++
		target = &index{target, &constant{String(p.name())}, line}
	}
	return &assignment{[]expr{target}, []expr{p.functionBody(method, line)}, line}
}

func (p *parser) localStatement() stmt {
	if line := p.line; p.accept("function") { // the body sees the new local
		variables := p.declare(p.name())
		define := &assignment{[]expr{variables[0]}, []expr{p.functionBody(false, line)}, line}
		return &block{statements: []stmt{&localStmt{variables: variables}, define}}
	}
	names, s := p.nameList(), &localStmt{}
	if p.accept("=") {
		s.values = p.expressions()
	}
	s.variables = p.declare(names...)
	return s
}

func (p *parser) callOrAssignment() stmt {
	s := &assignment{}
	for more := true; more; more = p.accept(",") {
		target, assignable := p.suffixed()
		if c, ok := target.(*call); ok && s.targets == nil {
			return c
		}
		if !assignable || len(s.targets) == maxLocals {
			p.fail("syntax error")
		}
		if variable, ok := target.(*local); ok {
			s.readEarly(variable)
		}
		s.targets = append(s.targets, target)
	}
	p.expect("=")
	s.values = p.expressions()
	s.line = p.lastLine
	return s
}

// readEarly makes the targets so far use the value that a local has before the assignment.
func (s *assignment) readEarly(variable *local) {
	for _, target := range s.targets {
		if field, ok := target.(*index); ok {
			for _, part := range []*expr{&field.object, &field.key} {
				if *part == expr(variable) {
					*part = single{variable}
				}
			}
		}
	}
}
