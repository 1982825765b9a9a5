package stdlib

import (
	"errors"
	"strings"

	"shardkv/node/script/lua"
	"shardkv/node/script/pattern"
)

// levelsPerFrame is how many levels of the matcher's recursion count as one of Thread.Recurse.
const levelsPerFrame = 2

// search is a pattern applied to a string, the first two arguments of a function.
type search struct{ pattern.Matcher }

func newSearch(t *lua.Thread) *search {
	t.Scan(t.Arg(2))
	return &search{pattern.Matcher{Subject: t.StringArg(1), Pattern: lua.CString(t.StringArg(2)), Step: t.VM.Step}}
}

// next finds the first match at or after an offset.
func (s *search) next(t *lua.Thread, from int) bool {
	t.Recurse(min(len(s.Pattern), pattern.MaxDepth) / levelsPerFrame)
	found, err := s.Find(from)
	if errors.Is(err, pattern.ErrTooComplex) {
		t.Abort(err)
	} else if err != nil {
		t.Errorf("%v", err)
	}
	return found
}

// after is where the search goes on; an empty match must not repeat.
func (s *search) after() int { return max(s.End, s.Start+1) }

func (s *search) whole() string { return s.Subject[s.Start:s.End] }

func (s *search) startArg(t *lua.Thread) int {
	return min(max(absolute(s.Subject, t.OptLongArg(3, 1))-1, 0), len(s.Subject))
}

// capture returns one capture. Without any, the first is the whole match.
func (s *search) capture(t *lua.Thread, i int) lua.Value {
	switch {
	case i == 0 && len(s.Captures) == 0:
		return t.NewString(s.whole())
	case i >= len(s.Captures):
		t.Errorf("invalid capture index")
	case s.Captures[i].End == pattern.Unclosed:
		t.Errorf("unfinished capture")
	case s.Captures[i].End == pattern.Position:
		return lua.Number(s.Captures[i].Start + 1)
	}
	return t.NewString(s.Subject[s.Captures[i].Start:s.Captures[i].End])
}

// push adds the captures to the results, and at least so many values.
func (s *search) push(t *lua.Thread, least int) int {
	n := max(least, len(s.Captures))
	for i := range n {
		t.Push(s.capture(t, i))
	}
	return n
}

func find(t *lua.Thread) int {
	s := newSearch(t)
	if s.Plain = lua.Truth(t.Arg(4)) || !strings.ContainsAny(s.Pattern, "^$*+?.([%-"); s.Plain {
		s.Pattern = t.StringArg(2)
	}
	if !s.next(t, s.startArg(t)) {
		return t.Return(nil)
	}
	return t.Return(lua.Number(s.Start+1), lua.Number(s.End)) + s.push(t, 0)
}

func match(t *lua.Thread) int {
	s := newSearch(t)
	if !s.next(t, s.startArg(t)) {
		return t.Return(nil)
	}
	return s.push(t, 1)
}

func gmatch(t *lua.Thread) int {
	s, from := newSearch(t), 0
	if strings.HasPrefix(s.Pattern, "^") { // here it is no anchor
		t.ChargeString(len(s.Pattern))
		s.Pattern = "%" + s.Pattern
	}
	return t.Return(t.NewClosure(func(t *lua.Thread) int {
		if !s.next(t, from) {
			return 0
		}
		from = s.after()
		return s.push(t, 1)
	}, t.Arg(1), t.Arg(2), lua.String(s.Pattern)))
}

func gsub(t *lua.Thread) int {
	s := newSearch(t)
	if kind := lua.Type(t.Arg(3)); kind != "string" && kind != "number" && kind != "table" && kind != "function" {
		t.ArgError(3, "string/function/table expected")
	}
	limit := t.OptIntArg(4, len(s.Subject)+1)
	if strings.HasPrefix(s.Pattern, "^") {
		limit = min(limit, 1)
	}
	var b []byte
	n, copied := 0, 0
	for from := 0; n < limit && s.next(t, from); from = s.after() {
		b = s.replace(t, t.Append(b, s.Subject[copied:s.Start]), t.Arg(3))
		n, copied = n+1, s.End
		t.Settle(cap(b))
	}
	return t.Return(t.Finish(t.Append(b, s.Subject[copied:])), lua.Number(n))
}

func (s *search) replace(t *lua.Thread, b []byte, with lua.Value) []byte {
	switch with.(type) {
	case *lua.Table:
		with = t.Index(with, s.capture(t, 0))
	case *lua.Function:
		n := s.push(t, 1)
		with = t.Call(with, t.Results(n)...)
		t.Drop(n)
	default:
		return s.expand(t, b, lua.Text(with))
	}
	if !lua.Truth(with) {
		return t.Append(b, s.whole())
	}
	text, ok := lua.ToString(with)
	if !ok {
		t.Errorf("invalid replacement value (a %s)", lua.Type(with))
	}
	return t.Append(b, text)
}

func (s *search) expand(t *lua.Thread, b []byte, template string) []byte {
	for {
		literal, rest, found := strings.Cut(template, "%")
		if b = t.Append(b, literal); !found {
			return b
		} else if rest == "" {
			return t.Append(b, "\x00") // C reads the end of the string
		}
		text := rest[:1]
		if n := int(rest[0] - '0'); n == 0 {
			text = s.whole()
		} else if n <= 9 {
			text = lua.Text(s.capture(t, n-1))
		}
		b, template = t.Append(b, text), rest[1:]
	}
}
