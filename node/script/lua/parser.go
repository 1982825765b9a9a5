package lua

import (
	"fmt"
	"slices"
	"strings"
)

// Limits of a program's text.
const (
	MaxSource  = 512 << 10 // bytes
	MaxProgram = 48 << 20  // bytes once it is parsed

	maxSyntaxDepth = 500
	maxLocals      = 250 // in scope at once in one function
	maxUpvalues    = 250
)

// Program is a parsed source. It never changes, and any number of VMs may run it at once.
type Program struct {
	chunk string
	main  *prototype
	size  int
	cost  int // what a run that loads it is charged
}

// Size estimates the bytes that the program takes.
func (p *Program) Size() int { return p.size }

// prototype is what all closures of one function expression share.
type prototype struct {
	program  *Program
	params   []*local
	vararg   bool
	argTable *local // Lua 5.0's "arg", which is nil in a function that uses "..."
	usesDots bool
	captures []expr // where the enclosing function has each upvalue: a *local or an *upvalue
	slots    int
	height   int // of the tree, which bounds the Go stack that one call needs
	body     *block
}

// scope is the function that is being parsed.
type scope struct {
	*prototype
	outer    *scope
	locals   []binding // those in scope, by slot
	upvalues []*local
	zeros    []*constant
	loops    int
}

// binding is a declaration of a name.
type binding struct {
	variable *local
	owner    *scope
	shadowed *binding
}

type parser struct {
	lexer
	program *Program
	scope   *scope
	names   map[string]*binding
	charge  func(bytes int)
	depth   int // of the parser's recursion
	height  int // of the tallest node at this depth so far
	tokens  int // in the current block, without the blocks inside it
}

// Compile parses a program; chunk is its name in errors.
// Its memory is the caller's to account for. Runs are charged for it only if it is large, since
// many of them could otherwise keep as many large programs alive.
func Compile(chunk, source string) (*Program, error) {
	p, err := compile(chunk, source, func(int) {})
	if err == nil && p.size <= smallProgram {
		p.cost = 0
	}
	return p, err
}

// Compile parses a program within the limits of the run.
func (t *Thread) Compile(chunk, source string) (*Program, error) {
	t.Recurse(2 * min(len(source), maxSyntaxDepth))
	return compile(chunk, source, t.Charge)
}

func compile(chunk, source string, charge func(int)) (program *Program, err error) {
	if len(source) > MaxSource {
		return nil, fmt.Errorf("%s: longer than %d KiB", chunk, MaxSource>>10)
	}
	defer func() {
		switch caught := recover().(type) {
		case nil:
		case aborted:
			panic(caught)
		default:
			err = fmt.Errorf("%v", caught)
		}
	}()
	p := parser{lexer: lexer{chunk: chunk, source: source, line: 1}, program: &Program{chunk: chunk}, names: map[string]*binding{}, charge: charge}
	p.grow(prototypeSize + 2*len(source)) // the source, and the copies of its names and strings
	p.next()
	p.program.main = p.function(func() { p.scope.vararg = true })
	p.expect(kindEOF)
	p.program.cost = p.program.size
	return p.program, nil
}

func (p *parser) grow(bytes int) {
	if p.program.size += bytes; p.program.size > MaxProgram {
		p.fail("chunk is too complex")
	}
	p.charge(bytes)
}

func (p *parser) next() {
	p.tokens++
	p.grow(tokenSize)
	p.advance()
}

func (p *parser) accept(kind string) bool {
	if p.kind != kind {
		return false
	}
	p.next()
	return true
}

func (p *parser) expect(kind string) {
	if !p.accept(kind) {
		p.fail("'%s' expected", kind)
	}
}

// closing expects the token that ends what another one opened on a line.
func (p *parser) closing(kind, opener string, line int) {
	if p.kind != kind && line != p.line {
		p.fail("'%s' expected (to close '%s' at line %d)", kind, opener, line)
	}
	p.expect(kind)
}

// name returns a copy: as a key, a part of the source would keep all of that in memory, unseen.
func (p *parser) name() string {
	name := strings.Clone(p.text)
	p.expect(kindName)
	return name
}

// descend begins a node with children. Its result is for ascend.
func (p *parser) descend() (siblings int) {
	if p.depth++; p.depth > maxSyntaxDepth {
		p.fail("chunk has too many syntax levels")
	}
	siblings, p.height = p.height, 0
	return siblings
}

func (p *parser) ascend(siblings int) {
	p.depth--
	p.height = max(siblings, p.height+1)
}

// function parses a body, after header has declared the parameters.
func (p *parser) function(header func()) *prototype {
	p.grow(prototypeSize)
	proto, height := &prototype{program: p.program}, p.height
	p.scope, p.height = &scope{prototype: proto, outer: p.scope}, 0
	header()
	proto.body = p.block()
	p.closeScope(0)
	p.scope.mergeZeros()
	proto.height, p.height, p.scope = p.height, height, p.scope.outer
	return proto
}

// functionBody parses the parameters and the body of a function that began on a line.
func (p *parser) functionBody(method bool, line int) expr {
	proto := p.function(func() {
		s := p.scope
		if p.expect("("); method {
			s.params = p.declare("self")
		}
		for more := p.kind != ")"; more; more = !s.vararg && p.accept(",") {
			if s.vararg = p.accept("..."); s.vararg {
				s.argTable = p.declare("arg")[0]
			} else {
				s.params = append(s.params, p.declare(p.name())...)
			}
		}
		p.expect(")")
	})
	p.closing("end", "function", line)
	return proto
}

// declare brings new locals into scope.
func (p *parser) declare(names ...string) (variables []*local) {
	s := p.scope
	for _, name := range names {
		if len(s.locals) == maxLocals {
			p.fail("function has more than %d local variables", maxLocals)
		}
		b := binding{&local{name: name, slot: len(s.locals)}, s, p.names[name]}
		p.names[name], s.locals, variables = &b, append(s.locals, b), append(variables, b.variable)
	}
	s.slots = max(s.slots, len(s.locals))
	return variables
}

// closeScope ends the scope of all locals but the first so many.
func (p *parser) closeScope(keep int) {
	for _, b := range slices.Backward(p.scope.locals[keep:]) {
		p.names[b.variable.name] = b.shadowed
	}
	p.scope.locals = p.scope.locals[:keep]
}

// variable resolves a name.
func (p *parser) variable(name string) expr {
	if b := p.names[name]; b != nil {
		return p.reach(p.scope, b)
	}
	return &index{globals{}, &constant{String(name)}, p.lastLine}
}

// reach returns how the function s refers to a local, which every function between must capture.
func (p *parser) reach(s *scope, b *binding) expr {
	if s == b.owner {
		return b.variable
	}
	i := slices.Index(s.upvalues, b.variable)
	if i < 0 {
		if i = len(s.upvalues); i == maxUpvalues {
			p.fail("function has more than %d upvalues", maxUpvalues)
		}
		p.grow(tokenSize)
		b.variable.captured = true
		s.upvalues, s.captures = append(s.upvalues, b.variable), append(s.captures, p.reach(s.outer, b))
	}
	return &upvalue{b.variable, i}
}
