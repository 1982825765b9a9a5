package dict

import (
	"fmt"
	"math"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// maxExpiry is the latest time that Redis accepts for a field, in ms.
const maxExpiry = 1<<46 - 1

// The errors, as Redis 8 words them.
const (
	textFieldsTwice = "ERR FIELDS keyword specified multiple times"
	textFieldsShort = "ERR wrong number of arguments"
	textNoFields    = "ERR missing FIELDS argument"
)

func failUnknown(s *kv.Stage, arg []byte) {
	s.Fail(kv.OneLine(fmt.Sprintf("ERR unknown argument: %.*s", kv.MaxQuoted, arg)))
}

// unit is how a command gives or asks for a time.
type unit struct {
	ms       int64
	absolute bool
}

var (
	seconds   = unit{1000, false}
	millis    = unit{1, false}
	atSeconds = unit{1000, true}
	atMillis  = unit{1, true}

	units = map[string]unit{"ex": seconds, "px": millis, "exat": atSeconds, "pxat": atMillis}
)

// parse returns the log time that an argument names.
func (u unit) parse(s *kv.Stage, arg []byte) int64 {
	n := s.AtLeast(arg, 0, "ERR invalid expire time, must be >= 0")
	base := s.Now
	if u.absolute {
		base = 0
	}
	if n > (maxExpiry-base)/u.ms {
		s.Fail("ERR invalid expire time in '" + s.Spec().Name + "' command")
		return 0
	}
	if u.absolute {
		return s.ToLog(n * u.ms)
	}
	return base + n*u.ms
}

func (o *options) requireKey(s *kv.Stage, condition string) {
	if o.keyCondition != "" && o.keyCondition != condition {
		s.Fail(kv.TextSyntax)
	}
	o.keyCondition = condition
}

// keyConditionOption is the kv.Spec.NewOption of HSETEX.
func keyConditionOption(c kv.Command) kv.Option {
	condition := setSyntax.parse(c.Parser()).keyCondition
	if condition == "" {
		return kv.Option{}
	}
	return kv.Option{Name: condition, Since: version.KeyConditions}
}

// expiresAt is the kv.Spec.ExpiresAt of HEXPIREAT and HPEXPIREAT.
func (u unit) expiresAt(s *kv.Stage) int64 { return u.parse(s, s.Args[1]) }

// onlyFields reads "FIELDS n field..." behind the key.
func onlyFields(s *kv.Stage) [][]byte {
	if !kv.IsWord(s.Args[1], "FIELDS") {
		s.Fail("ERR Mandatory argument FIELDS is missing or not at the right position")
	}
	n, names := s.IntFrom(s.Args[2], 1, "ERR Number of fields must be a positive integer"), s.Args[3:]
	if n != int64(len(names)) {
		s.Fail("ERR The `numfields` parameter must match the number of arguments")
	}
	return names
}

// cutFields reads what follows the word FIELDS, with so many arguments for each field.
func cutFields(s *kv.Stage, args [][]byte, width int64, badCount string) (fields, rest [][]byte) {
	if len(args) == 0 {
		s.Fail(textFieldsShort)
		return nil, nil
	}
	n := s.IntFrom(args[0], 1, badCount)
	if n > math.MaxInt32 {
		s.Fail(badCount)
	} else if n*width >= int64(len(args)) {
		s.Fail(textFieldsShort)
	}
	if s.Failed() {
		return nil, nil
	}
	return args[1 : 1+n*width], args[1+n*width:]
}

// condition is an option of HEXPIRE.
type condition uint8

const (
	always condition = iota
	ifNone
	ifAny
	ifLater
	ifEarlier
)

var conditions = map[string]condition{"nx": ifNone, "xx": ifAny, "gt": ifLater, "lt": ifEarlier}

// allows says whether a field's expiry, which may be 0, changes to another.
func (c condition) allows(old, at int64) bool {
	switch c {
	case ifNone:
		return old == 0
	case ifAny:
		return old != 0
	case ifLater:
		return old != 0 && at > old
	case ifEarlier:
		return old == 0 || at < old
	}
	return true
}

// expireArgs reads what follows the time of HEXPIRE, in any order.
func expireArgs(s *kv.Stage) (cond condition, names [][]byte) {
	several := false
	for rest := s.Args[2:]; len(rest) > 0 && !s.Failed(); {
		word := rest[0]
		rest = rest[1:]
		switch named := kv.Lookup(conditions, word); {
		case named != always:
			several = several || cond != always && cond != named
			cond = named
		case !kv.IsWord(word, "FIELDS"):
			failUnknown(s, word)
		case names != nil:
			s.Fail(textFieldsTwice)
		case len(rest) < 2:
			s.Fail("ERR FIELDS requires at least numfields and one field argument")
		default:
			names, rest = cutFields(s, rest, 1, "ERR Parameter `numFields` should be greater than 0")
		}
	}
	if names == nil {
		s.Fail(textNoFields)
	}
	if several {
		s.Fail("ERR Multiple condition flags specified")
	}
	return cond, names
}

// syntax is how the arguments of HGETEX and HSETEX differ.
type syntax struct {
	width       int64  // arguments for each field
	noTime      string // the option that may stand in the place of a time
	conditional bool   // it has NX, XX, FNX and FXX
}

var (
	getSyntax = syntax{width: 1, noTime: "PERSIST"}
	setSyntax = syntax{width: 2, noTime: "KEEPTTL", conditional: true}
)

// options are the arguments of HGETEX or HSETEX.
type options struct {
	fields [][]byte
	unit   unit // zero without a time
	at     int64
	noTime bool // see syntax

	conditional, mustExist bool   // of the fields
	keyCondition           string // NX, XX or empty
}

func (o options) expires() bool { return o.unit != unit{} }

// parse reads what follows the key, in any order.
func (x syntax) parse(s *kv.Stage) (o options) {
	for rest := s.Args[1:]; len(rest) > 0 && !s.Failed(); {
		word := rest[0]
		rest = rest[1:]
		switch u := kv.Lookup(units, word); {
		case kv.IsWord(word, "FIELDS"):
			if o.fields != nil {
				s.Fail(textFieldsTwice)
			} else if len(rest) == 0 {
				s.FailArity()
			}
			o.fields, rest = cutFields(s, rest, x.width, "ERR invalid number of fields")
		case x.conditional && (kv.IsWord(word, "FNX") || kv.IsWord(word, "FXX")):
			if o.conditional {
				s.Fail("ERR Only one of FXX or FNX arguments can be specified")
			}
			o.conditional, o.mustExist = true, kv.IsWord(word, "FXX")
		case x.conditional && kv.IsWord(word, "NX"):
			o.requireKey(s, "NX")
		case x.conditional && kv.IsWord(word, "XX"):
			o.requireKey(s, "XX")
		case u == unit{} && !kv.IsWord(word, x.noTime):
			failUnknown(s, word)
		case o.expires() || o.noTime:
			s.Fail("ERR Only one of EX, PX, EXAT, PXAT or " + x.noTime + " arguments can be specified")
		case u == unit{}:
			o.noTime = true
		case len(rest) == 0:
			s.Fail("ERR missing expire time")
		default:
			o.unit, o.at = u, u.parse(s, rest[0])
			rest = rest[1:]
		}
	}
	if o.fields == nil {
		s.Fail(textNoFields)
	}
	return o
}

// expiresAt is the kv.Spec.ExpiresAt of the command.
func (x syntax) expiresAt(s *kv.Stage) int64 {
	o := x.parse(s)
	if !o.unit.absolute || s.Failed() {
		return 0
	}
	return o.at
}
