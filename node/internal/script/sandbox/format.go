package sandbox

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

var (
	directiveSyntax = regexp.MustCompile(`^([-+ #0]{0,5})(\d{0,2})(\.\d{0,2})?(.?)`)
	quoter          = strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", "\\\n", "\r", `\r`, "\x00", `\000`)
)

// directive is a conversion of C's printf. The precision includes its dot.
type directive struct{ flags, width, precision, verb string }

func (vm *VM) format(l *lua.LState) int {
	var b []byte
	for rest, arg := StringArg(l, 1), 2; ; {
		literal, after, found := strings.Cut(rest, "%")
		if b = vm.Append(b, literal); !found {
			return Return(l, lua.LString(b))
		}
		m := directiveSyntax.FindStringSubmatch(after)
		text := m[0]
		if text != "%" {
			text = directive{m[1], m[2], m[3], m[4]}.apply(l, arg)
			arg++
		}
		b, rest = vm.Append(b, text), after[len(m[0]):]
	}
}

func (d directive) apply(l *lua.LState, arg int) string {
	switch d.verb {
	case "d", "i":
		return d.print("d", Truncate(NumberArg(l, arg)))
	case "u":
		return d.print("d", Unsigned(NumberArg(l, arg)))
	case "o", "x", "X":
		return d.print(d.verb, Unsigned(NumberArg(l, arg)))
	case "e", "E", "f", "g", "G":
		f := NumberArg(l, arg)
		if !IsFinite(f) {
			return d.pad(FormatNumber(f, 1))
		}
		if d.precision == "" {
			d.precision = ".6"
		}
		return d.print(d.verb, f)
	case "c":
		return d.pad(string([]byte{byte(IntArg(l, arg))}))
	case "q":
		return `"` + quoter.Replace(StringArg(l, arg)) + `"`
	case "s":
		s := StringArg(l, arg)
		if d.precision != "" {
			n, _ := strconv.Atoi(d.precision[1:])
			s = s[:min(n, len(s))]
		}
		return d.pad(s)
	}
	l.RaiseError("invalid option '%%%s' to 'format'", d.verb)
	return ""
}

func (d directive) print(verb string, value any) string {
	return fmt.Sprintf("%"+d.flags+d.width+d.precision+verb, value)
}

// pad counts bytes, where fmt would count runes.
func (d directive) pad(s string) string {
	width, _ := strconv.Atoi(d.width)
	padding := strings.Repeat(" ", max(0, width-len(s)))
	if strings.Contains(d.flags, "-") {
		return s + padding
	}
	return padding + s
}

// Unsigned is Truncate for 64 bits without a sign.
func Unsigned(f float64) uint64 {
	if f >= 0 && f < 1<<64 {
		return uint64(f)
	}
	return uint64(Truncate(f))
}
