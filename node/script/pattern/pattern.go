// Package pattern matches the patterns of Lua 5.1. Backtracking can take exponential
// time, so the matcher reports its work to a caller who may interrupt it.
package pattern

import (
	"errors"
	"slices"
	"strings"
)

// MaxDepth bounds the quantifiers and parentheses of a pattern, and so the matcher's recursion.
const MaxDepth = 1000

const maxCaptures = 32

// Special values of Capture.End.
const (
	Position = -1 // the capture "()"
	Unclosed = -2 // its pattern lacks the ")"
)

// ErrTooComplex says that a pattern nests too deeply.
var ErrTooComplex = errors.New("script exceeded the limit of 1000 quantifiers in a pattern")

// Capture is a range of the subject.
type Capture struct{ Start, End int }

// Matcher searches one subject for one pattern.
type Matcher struct {
	Subject, Pattern string
	Plain            bool           // no character of Pattern is special
	Step             func(work int) // may panic to end the search

	// The last match.
	Start, End int
	Captures   []Capture

	depth int
	err   error
}

// Find looks for the first match at or after an offset.
func (m *Matcher) Find(from int) (bool, error) {
	if m.Plain {
		m.Start = from + strings.Index(m.Subject[from:], m.Pattern)
		if m.Start < from {
			m.Step((len(m.Subject) - from) / 64)
			return false, nil
		}
		m.End = m.Start + len(m.Pattern)
		m.Step((m.End - from) / 64)
		return true, nil
	}
	pattern, anchored := strings.CutPrefix(m.Pattern, "^")
	for m.Start = from; m.Start <= len(m.Subject) && m.err == nil; m.Start++ {
		m.Captures = m.Captures[:0]
		if found := m.try(m.Start, pattern); found || anchored {
			return found, m.err
		}
	}
	return false, m.err
}

func (m *Matcher) fail(text string) bool {
	m.err = errors.New(text)
	return false
}

// try matches the rest of the pattern at an offset, as one alternative of a backtracking search.
func (m *Matcher) try(at int, p string) bool {
	if m.depth++; m.depth > MaxDepth {
		m.err = ErrTooComplex
	}
	found := m.err == nil && m.sequence(at, p)
	m.depth--
	return found
}

func (m *Matcher) sequence(at int, p string) bool {
	for ok := true; ok; {
		m.Step(1)
		switch {
		case p == "", p == "$" && at == len(m.Subject):
			m.End = at
			return true
		case p == "$":
			return false
		case p[0] == '(':
			return m.open(at, p[1:])
		case p[0] == ')':
			return m.close(at, p[1:])
		case strings.HasPrefix(p, "%b"):
			at, ok = m.balanced(at, p[2:])
			p = p[min(4, len(p)):]
		case strings.HasPrefix(p, "%f"):
			p, ok = m.frontier(at, p[2:])
		case len(p) > 1 && p[0] == '%' && inClass('d', p[1]):
			at, ok = m.backReference(at, int(p[1])-'1')
			p = p[2:]
		default:
			item, rest := m.cutItem(p)
			if rest != "" && strings.Contains("?*+-", rest[:1]) {
				return m.repeat(at, item, rest[0], rest[1:])
			}
			ok, at, p = m.accepts(item, at), at+1, rest
		}
	}
	return false
}

func (m *Matcher) accepts(item string, at int) bool {
	m.Step(len(item))
	return m.err == nil && at < len(m.Subject) && inItem(item, m.Subject[at])
}

func (m *Matcher) repeat(at int, item string, quantifier byte, rest string) bool {
	switch quantifier {
	case '?':
		return m.accepts(item, at) && m.try(at+1, rest) || m.try(at, rest)
	case '+':
		return m.accepts(item, at) && m.repeat(at+1, item, '*', rest)
	case '-':
		for ; !m.try(at, rest); at++ {
			if !m.accepts(item, at) {
				return false
			}
		}
		return true
	}
	end := at
	for m.accepts(item, end) {
		end++
	}
	for end >= at && !m.try(end, rest) {
		end--
	}
	return end >= at
}

func (m *Matcher) open(at int, p string) bool {
	n, end := len(m.Captures), Unclosed
	if n == maxCaptures {
		return m.fail("too many captures")
	}
	if rest, ok := strings.CutPrefix(p, ")"); ok {
		p, end = rest, Position
	}
	if m.Captures = append(m.Captures, Capture{at, end}); m.try(at, p) {
		return true
	}
	m.Captures = m.Captures[:n]
	return false
}

// innermost returns the last unclosed capture, or -1.
func (m *Matcher) innermost() int {
	for i, c := range slices.Backward(m.Captures) {
		if c.End == Unclosed {
			return i
		}
	}
	return -1
}

func (m *Matcher) close(at int, p string) bool {
	i := m.innermost()
	if i < 0 {
		return m.fail("invalid pattern capture")
	}
	if m.Captures[i].End = at; m.try(at, p) {
		return true
	}
	m.Captures[i].End = Unclosed
	return false
}

func (m *Matcher) backReference(at, i int) (end int, ok bool) {
	if i < 0 || i >= len(m.Captures) || m.Captures[i].End == Unclosed {
		return 0, m.fail("invalid capture index")
	} else if m.Captures[i].End == Position {
		return 0, false
	}
	text := m.Subject[m.Captures[i].Start:m.Captures[i].End]
	m.Step(len(text) / 64)
	return at + len(text), strings.HasPrefix(m.Subject[at:], text)
}

func (m *Matcher) balanced(at int, pair string) (end int, ok bool) {
	if len(pair) < 2 {
		return 0, m.fail("unbalanced pattern")
	}
	if !strings.HasPrefix(m.Subject[at:], pair[:1]) {
		return 0, false
	}
	depth := 1
	for end = at + 1; end < len(m.Subject) && depth > 0; end++ {
		switch m.Subject[end] {
		case pair[1]:
			depth--
		case pair[0]:
			depth++
		}
	}
	m.Step(end - at)
	return end, depth == 0
}

func (m *Matcher) frontier(at int, p string) (rest string, ok bool) {
	if !strings.HasPrefix(p, "[") {
		return "", m.fail("missing '[' after '%f' in pattern")
	}
	set, rest := m.cutItem(p)
	m.Step(len(set))
	return rest, m.err == nil && !inItem(set, m.byteAt(at-1)) && inItem(set, m.byteAt(at))
}

// byteAt returns 0 outside the subject.
func (m *Matcher) byteAt(at int) byte {
	if at < 0 || at >= len(m.Subject) {
		return 0
	}
	return m.Subject[at]
}
