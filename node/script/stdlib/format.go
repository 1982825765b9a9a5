package stdlib

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"shardkv/node/script/lua"
)

const (
	maxFlags   = 5
	longString = 100 // from this length, %s without a precision keeps zero bytes
)

var quoter = strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", "\\\n", "\r", `\r`, "\x00", `\000`)

// directive is a conversion of C's printf.
type directive struct {
	flags            string
	width, precision int // the latter is -1 if there is none
	verb             byte
}

func format(t *lua.Thread) int {
	var b []byte
	for rest, arg := t.StringArg(1), 2; ; {
		literal, after, found := strings.Cut(rest, "%")
		if b = t.Append(b, literal); !found {
			return t.Return(t.Finish(b))
		}
		if strings.HasPrefix(after, "%") {
			b, rest = t.Append(b, "%"), after[1:]
			continue
		}
		var d directive
		rest = d.parse(t, after)
		b = d.apply(t, b, arg)
		arg++
	}
}

func (d *directive) parse(t *lua.Thread, text string) (rest string) {
	rest = strings.TrimLeft(text, "-+ #0")
	d.flags, d.precision = text[:len(text)-len(rest)], -1
	if d.width, rest = cutDigits(rest); strings.HasPrefix(rest, ".") {
		d.precision, rest = cutDigits(rest[1:])
	}
	if len(d.flags) > maxFlags || rest == "" {
		t.Errorf("invalid format")
	}
	d.verb = rest[0]
	return rest[1:]
}

// cutDigits reads up to two digits.
func cutDigits(s string) (n int, rest string) {
	for i := 0; i < 2 && s != "" && s[0]-'0' <= 9; i++ {
		n, s = 10*n+int(s[0]-'0'), s[1:]
	}
	return n, s
}

func (d directive) has(flag string) bool { return strings.Contains(d.flags, flag) }

func (d directive) apply(t *lua.Thread, b []byte, arg int) []byte {
	switch d.verb {
	case 'd', 'i':
		digits, negative := strings.CutPrefix(strconv.Itoa(t.LongArg(arg)), "-")
		return t.Append(b, d.integer(d.sign(negative), digits))
	case 'u', 'o', 'x', 'X':
		return t.Append(b, d.unsigned(lua.Unsigned(t.NumberArg(arg))))
	case 'e', 'E', 'f', 'g', 'G':
		return t.Append(b, d.float(t.NumberArg(arg)))
	case 'c':
		return t.Append(b, lua.CString(d.pad("", string([]byte{toChar(t.NumberArg(arg))}), false)))
	case 'q':
		const chunk = 4 << 10 // quoting may quadruple it before it is charged
		b = t.Append(b, `"`)
		for s := t.StringArg(arg); s != ""; s = s[min(chunk, len(s)):] {
			b = t.Append(b, quoter.Replace(s[:min(chunk, len(s))]))
		}
		return t.Append(b, `"`)
	case 's':
		s := t.StringArg(arg)
		if d.precision >= 0 {
			s = s[:min(d.precision, len(s))]
		}
		if len(s) < longString {
			s = d.pad("", lua.CString(s), false)
		}
		return t.Append(b, s)
	}
	t.Errorf("invalid option '%%%c' to 'format'", d.verb)
	return nil
}

// toChar converts through a C int, which is MinInt32 for a number beyond its range.
func toChar(f float64) byte {
	if math.Abs(f) < 1<<31 {
		return byte(int(f))
	}
	return 0
}

func (d directive) sign(negative bool) string {
	switch {
	case negative:
		return "-"
	case d.has("+"):
		return "+"
	case d.has(" "):
		return " "
	}
	return ""
}

func (d directive) unsigned(n uint64) string {
	switch d.verb {
	case 'u':
		return d.integer("", strconv.FormatUint(n, 10))
	case 'o':
		return d.integer("", strconv.FormatUint(n, 8))
	}
	prefix := ""
	if d.has("#") && n != 0 {
		prefix = "0x"
	}
	return d.inCase(d.integer(prefix, strconv.FormatUint(n, 16)))
}

func (d directive) integer(prefix, digits string) string {
	if d.precision == 0 && digits == "0" {
		digits = ""
	}
	digits = strings.Repeat("0", max(0, d.precision-len(digits))) + digits
	if d.verb == 'o' && d.has("#") && !strings.HasPrefix(digits, "0") {
		digits = "0" + digits
	}
	return d.pad(prefix, digits, d.precision < 0)
}

func (d directive) float(f float64) string {
	verb, precision := d.verb|0x20, d.precision
	if precision < 0 {
		precision = 6
	}
	var digits string
	switch size := math.Abs(f); {
	case !lua.IsFinite(f):
		digits = lua.FormatNumber(size, 1)
	case !d.has("#"):
		digits = strconv.FormatFloat(size, verb, precision, 64)
	case verb == 'g':
		digits = allDigits(size, max(precision, 1))
	default:
		digits = fmt.Sprintf("%#.*"+string(verb), precision, size)
	}
	return d.inCase(d.pad(d.sign(math.Signbit(f)), digits, lua.IsFinite(f)))
}

// allDigits is %#g, which keeps trailing zeros.
func allDigits(f float64, digits int) string {
	text := fmt.Sprintf("%#.*e", digits-1, f)
	if exponent, _ := strconv.Atoi(text[strings.IndexByte(text, 'e')+1:]); exponent >= -4 && exponent < digits {
		return fmt.Sprintf("%#.*f", digits-1-exponent, f)
	}
	return text
}

func (d directive) inCase(text string) string {
	if d.verb < 'a' {
		return strings.ToUpper(text)
	}
	return text
}

// pad fills the width: with zeros after the prefix, if they are asked for and allowed.
func (d directive) pad(prefix, text string, zeros bool) string {
	n := max(0, d.width-len(prefix)-len(text))
	switch {
	case d.has("-"):
		return prefix + text + strings.Repeat(" ", n)
	case zeros && d.has("0"):
		return prefix + strings.Repeat("0", n) + text
	}
	return strings.Repeat(" ", n) + prefix + text
}
