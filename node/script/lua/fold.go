package lua

import (
	"math"
	"slices"
)

// The parser folds the constant expressions that the reference implementation folds. That one
// also keeps a single zero among the constants of a function, so 0 and -0 both get the sign of
// the one that it emits first. scope.zeros lists them in that order.

func (p *parser) constant(v Value) *constant {
	c := &constant{v}
	if v == Number(0) {
		p.scope.zeros = append(p.scope.zeros, c)
	}
	return c
}

func (s *scope) mergeZeros() {
	for _, c := range s.zeros {
		c.value = s.zeros[0].value
	}
}

// discard notes that only the truth of e is used, or that e was folded.
func (p *parser) discard(e expr) {
	switch e := e.(type) {
	case *logical:
		p.discard(e.right)
	case *constant:
		for i := len(p.scope.zeros) - 1; i >= 0 && e.value == Number(0); i-- {
			if p.scope.zeros[i] == e {
				p.scope.zeros = slices.Delete(p.scope.zeros, i, i+1)
				return
			}
		}
	}
}

func (p *parser) condition() expr {
	e := p.expression()
	p.discard(e)
	return e
}

func numeral(e expr) (float64, bool) {
	if c, ok := e.(*constant); ok {
		n, ok := c.value.(Number)
		return float64(n), ok
	}
	return 0, false
}

func (p *parser) unary(op byte, operand expr) expr {
	if x, ok := numeral(operand); ok && op == '-' {
		p.discard(operand)
		return p.constant(Number(-x))
	}
	if op == 'n' {
		p.discard(operand)
		if c, ok := operand.(*constant); ok {
			return &constant{Bool(!Truth(c.value))}
		}
	}
	return &unary{op, operand, p.lastLine}
}

func (p *parser) arithmetic(op byte, left, right expr) expr {
	if x, ok := numeral(left); ok {
		p.discard(left)
		y, ok := numeral(right)
		if result := calculate(op, x, y); ok && !math.IsNaN(result) && (y != 0 || op != '/') {
			p.discard(right)
			return p.constant(Number(result))
		}
		left = p.constant(Number(x)) // it is emitted after the right operand
	}
	return &arithmetic{op, left, right, p.lastLine}
}

func (p *parser) logical(or bool, left, right expr) expr {
	if !or {
		p.discard(left)
	}
	if c, ok := left.(*constant); ok && Truth(c.value) != or {
		return firstValue(right)
	}
	return &logical{or, left, right}
}

// firstValue puts an expression in parentheses.
func firstValue(e expr) expr {
	if _, ok := e.(multiple); ok {
		return single{e}
	}
	return e
}
