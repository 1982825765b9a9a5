package lua

import (
	"fmt"
	"strings"
)

// The kinds of tokens other than keywords and operators, whose kind is their text.
const (
	kindName   = "<name>"
	kindNumber = "<number>"
	kindString = "<string>"
	kindEOF    = "<eof>"
)

type token struct {
	kind  string
	text  string // as in the source
	value Value  // of a literal
}

// lexer splits a source into tokens. A copy of it can look ahead.
type lexer struct {
	token
	chunk    string // the name of the source
	source   string
	at       int
	line     int
	lastLine int // where the previous token ends
}

// fail ends parsing with a panic, which compile recovers.
func (l *lexer) fail(format string, args ...any) {
	panic(fmt.Sprintf("%s:%d: %s near '%.80s'", l.chunk, l.line, fmt.Sprintf(format, args...), l.text))
}

// peek returns a byte ahead, or 0 beyond the end.
func (l *lexer) peek(ahead int) byte {
	if l.at+ahead >= len(l.source) {
		return 0
	}
	return l.source[l.at+ahead]
}

func (l *lexer) skipWhile(accept func(byte) bool) {
	for l.at < len(l.source) && accept(l.source[l.at]) {
		l.at++
	}
}

func isDigit(c byte) bool   { return '0' <= c && c <= '9' }
func isWord(c byte) bool    { return isDigit(c) || c == '_' || 'a' <= c|0x20 && c|0x20 <= 'z' }
func isNewline(c byte) bool { return c == '\n' || c == '\r' }

// newline skips a line break of one or two bytes.
func (l *lexer) newline() {
	if isNewline(l.peek(1)) && l.peek(1) != l.peek(0) {
		l.at++
	}
	l.at++
	l.line++
}

func (l *lexer) skipSpace() {
	for {
		switch c := l.peek(0); {
		case isNewline(c):
			l.newline()
		case c == ' ' || c == '\t' || c == '\v' || c == '\f':
			l.at++
		case c == '-' && l.peek(1) == '-':
			l.at += 2
			if _, ok := l.longString(); !ok {
				l.skipWhile(func(c byte) bool { return !isNewline(c) })
			}
		default:
			return
		}
	}
}

func (l *lexer) advance() {
	l.lastLine, l.token = l.line, token{kindEOF, kindEOF, nil}
	if l.skipSpace(); l.at == len(l.source) {
		return
	}
	start, c := l.at, l.peek(0)
	if isDigit(c) || c == '.' && isDigit(l.peek(1)) {
		l.number()
	} else if isWord(c) {
		l.skipWhile(isWord)
		l.kind = wordKind(l.source[start:l.at])
	} else if c == '"' || c == '\'' {
		l.kind, l.value = kindString, l.quoted()
	} else if s, ok := l.longString(); ok {
		l.kind, l.value = kindString, s
	} else {
		l.at += l.operatorLength()
		l.kind = l.source[start:l.at]
	}
	l.text = l.source[start:l.at]
}

func wordKind(word string) string {
	switch word {
	case "and", "break", "do", "else", "elseif", "end", "false", "for", "function", "if", "in",
		"local", "nil", "not", "or", "repeat", "return", "then", "true", "until", "while":
		return word
	}
	return kindName
}

func (l *lexer) operatorLength() int {
	switch c := l.peek(0); {
	case c == '.' && l.peek(1) == '.' && l.peek(2) == '.':
		return 3
	case c == '.' && l.peek(1) == '.', l.peek(1) == '=' && strings.IndexByte("=~<>", c) >= 0:
		return 2
	}
	return 1
}

func (l *lexer) number() {
	start := l.at
	l.skipWhile(func(c byte) bool { return isDigit(c) || c == '.' })
	if l.peek(0)|0x20 == 'e' && (l.peek(1) == '+' || l.peek(1) == '-') {
		l.at += 2
	}
	l.skipWhile(isWord)
	l.text = l.source[start:l.at]
	f, ok := ParseNumber(l.text)
	if !ok {
		l.fail("malformed number")
	}
	l.kind, l.value = kindNumber, Number(f)
}

func (l *lexer) quoted() String {
	var b []byte
	start, quote := l.at, l.peek(0)
	for l.at++; l.peek(0) != quote; {
		c := l.peek(0)
		if l.text = l.source[start:l.at]; l.at == len(l.source) || isNewline(c) {
			l.fail("unfinished string")
		}
		if l.at++; c == '\\' && l.at < len(l.source) {
			c = l.escape()
		}
		b = append(b, c)
	}
	l.at++
	return String(b)
}

// escape reads what follows a backslash.
func (l *lexer) escape() byte {
	c := l.peek(0)
	if isNewline(c) {
		l.newline()
		return '\n'
	}
	if !isDigit(c) {
		l.at++
		if i := strings.IndexByte("abfnrtv", c); i >= 0 {
			return "\a\b\f\n\r\t\v"[i]
		}
		return c
	}
	code := 0
	for end := l.at + 3; l.at < end && isDigit(l.peek(0)); l.at++ {
		code = 10*code + int(l.peek(0)-'0')
	}
	if code > 255 {
		l.fail("escape sequence too large")
	}
	return byte(code)
}

// longString reads a text in long brackets, if one starts here.
func (l *lexer) longString() (String, bool) {
	if l.peek(0) != '[' {
		return "", false
	}
	level := 0
	for l.peek(1+level) == '=' {
		level++
	}
	if l.peek(1+level) != '[' {
		return "", false
	}
	l.at += level + 2
	length := strings.Index(l.source[l.at:], "]"+strings.Repeat("=", level)+"]")
	if length < 0 {
		l.fail("unfinished long string or comment")
	}
	end := l.at + length
	if isNewline(l.peek(0)) {
		l.newline()
	}
	var b []byte
	for l.at < end {
		if c := l.peek(0); isNewline(c) {
			b = append(b, '\n')
			l.newline()
		} else {
			b = append(b, c)
			l.at++
		}
	}
	l.at += level + 2
	return String(b), true
}
