package sandbox

import (
	"errors"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"shardkv/node/internal/script/pattern"
)

// search is a pattern applied to a string, the first two arguments of a function.
type search struct {
	vm *VM
	pattern.Matcher
}

func (vm *VM) newSearch(l *lua.LState) *search {
	return &search{vm, pattern.Matcher{Subject: StringArg(l, 1), Pattern: StringArg(l, 2), Step: vm.Step}}
}

// next finds the first match at or after an offset.
func (s *search) next(l *lua.LState, from int) bool {
	found, err := s.Find(from)
	if errors.Is(err, pattern.ErrTooComplex) {
		s.vm.Abort(err)
	} else if err != nil {
		l.RaiseError("%v", err)
	}
	return found
}

// after is where the search goes on; an empty match must not repeat.
func (s *search) after() int { return max(s.End, s.Start+1) }

func (s *search) whole() string { return s.Subject[s.Start:s.End] }

func (s *search) startArg(l *lua.LState) int {
	return min(max(absolute(s.Subject, OptIntArg(l, 3, 1))-1, 0), len(s.Subject))
}

// values returns the captures, or the whole match if there are none.
func (s *search) values() (values []lua.LValue) {
	for _, c := range s.Captures {
		if c.End == pattern.Position {
			values = append(values, lua.LNumber(c.Start+1))
		} else {
			values = append(values, lua.LString(s.Subject[c.Start:c.End]))
		}
	}
	if values == nil {
		return []lua.LValue{lua.LString(s.whole())}
	}
	return values
}

func (vm *VM) find(l *lua.LState) int {
	s := vm.newSearch(l)
	s.Plain = l.ToBool(4) || !strings.ContainsAny(s.Pattern, "^$*+?.([%-")
	if !s.next(l, s.startArg(l)) {
		return Return(l, lua.LNil)
	}
	return Return(l, lua.LNumber(s.Start+1), lua.LNumber(s.End)) + Return(l, s.values()[:len(s.Captures)]...)
}

func (vm *VM) match(l *lua.LState) int {
	s := vm.newSearch(l)
	if !s.next(l, s.startArg(l)) {
		return Return(l, lua.LNil)
	}
	return Return(l, s.values()...)
}

func (vm *VM) gmatch(l *lua.LState) int {
	s, from := vm.newSearch(l), 0
	vm.Charge(closureSize + len(s.Pattern))
	if strings.HasPrefix(s.Pattern, "^") { // here it is no anchor
		s.Pattern = "%" + s.Pattern
	}
	return Return(l, l.NewFunction(func(l *lua.LState) int {
		if !s.next(l, from) {
			return 0
		}
		from = s.after()
		return Return(l, s.values()...)
	}))
}

func (vm *VM) gsub(l *lua.LState) int {
	s := vm.newSearch(l)
	l.CheckTypes(3, lua.LTString, lua.LTNumber, lua.LTTable, lua.LTFunction)
	limit := OptIntArg(l, 4, len(s.Subject)+1)
	if strings.HasPrefix(s.Pattern, "^") {
		limit = min(limit, 1)
	}
	var b []byte
	n, copied := 0, 0
	for from := 0; n < limit && s.next(l, from); from = s.after() {
		b = s.replace(l, vm.Append(b, s.Subject[copied:s.Start]), l.Get(3))
		n, copied = n+1, s.End
	}
	return Return(l, lua.LString(vm.Append(b, s.Subject[copied:])), lua.LNumber(n))
}

func (s *search) replace(l *lua.LState, b []byte, with lua.LValue) []byte {
	switch with.Type() {
	case lua.LTTable:
		with = l.GetTable(with, s.values()[0])
	case lua.LTFunction:
		with = call(l, with, s.values()...)
	default:
		return s.expand(l, b, Text(with))
	}
	if lua.LVIsFalse(with) {
		return s.vm.Append(b, s.whole())
	}
	if !lua.LVCanConvToString(with) {
		l.RaiseError("invalid replacement value (a %s)", with.Type())
	}
	return s.vm.Append(b, Text(with))
}

func (s *search) expand(l *lua.LState, b []byte, template string) []byte {
	for {
		literal, rest, _ := strings.Cut(template, "%")
		if b = s.vm.Append(b, literal); rest == "" {
			return b
		}
		text := rest[:1]
		if n := int(rest[0] - '0'); n == 0 {
			text = s.whole()
		} else if n <= 9 {
			if n > max(1, len(s.Captures)) {
				l.RaiseError("invalid capture index")
			}
			text = Text(s.values()[n-1])
		}
		b, template = s.vm.Append(b, text), rest[1:]
	}
}
