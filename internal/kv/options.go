package kv

import "math"

// expireUnit says how the number of an expiry is meant.
type expireUnit uint8

const (
	noExpire  expireUnit = iota
	inSeconds            // EX: from now
	inMillis             // PX
	atSeconds            // EXAT: since the epoch
	atMillis             // PXAT
)

// expiry is an expiry as the client named it.
type expiry struct {
	unit   expireUnit
	amount int64 // ms, from now or since the epoch as unit says
}

// logTime returns the log time of an expiry, in ms; ok is false if no clock holds it.
func (x call) logTime(e expiry) (ms int64, ok bool) {
	if e.unit == atSeconds || e.unit == atMillis {
		return x.ToLog(e.amount), true
	}
	if x.Now > 0 && e.amount > math.MaxInt64-x.Now {
		return 0, false
	}
	return x.Now + e.amount, true
}

// options are those of SET, MSETEX and GETEX.
type options struct {
	nx, xx, get, keepTTL, persist bool
	expiry                        expiry
	compare                       comparison
}

func parseSet(c Command) (options, string) { return parseOptions(c.Op, c.Args[2:]) }

func setGets(c Command) bool {
	o, _ := parseSet(c)
	return o.get
}

// checkGetEx leaves out the number, which matters only if the key exists.
func checkGetEx(c Command) string {
	_, _, text := splitOptions(c.Op, c.Args[1:])
	return text
}

func keyOnly(c Command) bool { return len(c.Args) == 1 }

// parseOptions reads the options of SET, MSETEX or GETEX.
func parseOptions(op Op, args [][]byte) (options, string) {
	o, number, text := splitOptions(op, args)
	if text == "" && o.expiry.unit != noExpire {
		o.expiry, text = positiveExpire(op, o.expiry.unit, number)
	}
	return o, text
}

// splitOptions reads all but the number of an expiry, as Redis does: an option
// that contradicts an earlier one is a syntax error, one that is repeated is not.
func splitOptions(op Op, args [][]byte) (o options, number []byte, text string) {
	for i := 0; i < len(args); i++ {
		unit := o.expireOption(args[i])
		switch {
		case unit != noExpire && i+1 < len(args):
			o.expiry.unit = unit
			i++
			number = args[i]
		case unit == noExpire && o.flag(op, args[i]):
		case op == OpSet && i+1 < len(args) && o.compareOption(args[i], args[i+1]):
			i++
		default:
			return o, nil, TextSyntax
		}
	}
	return o, number, ""
}

func (o *options) flag(op Op, arg []byte) bool {
	set, free := op != OpGetEx, o.expiry.unit == noExpire
	switch {
	case set && IsWord(arg, "NX") && !o.xx:
		o.nx = true
	case set && IsWord(arg, "XX") && !o.nx:
		o.xx = true
	case op == OpSet && IsWord(arg, "GET"):
		o.get = true
	case set && IsWord(arg, "KEEPTTL") && free:
		o.keepTTL = true
	case !set && IsWord(arg, "PERSIST") && free:
		o.persist = true
	default:
		return false
	}
	return true
}

// compareOption takes IFEQ or IFNE. As in Redis, NX or XX may follow it but not precede it.
func (o *options) compareOption(arg, value []byte) bool {
	next := parseComparison(arg, value)
	if !next.given() || o.nx || o.xx || o.compare.given() && o.compare.option != next.option {
		return false
	}
	o.compare = next
	return true
}

func (o *options) expireOption(arg []byte) expireUnit {
	unit := noExpire
	switch {
	case IsWord(arg, "EX"):
		unit = inSeconds
	case IsWord(arg, "PX"):
		unit = inMillis
	case IsWord(arg, "EXAT"):
		unit = atSeconds
	case IsWord(arg, "PXAT"):
		unit = atMillis
	}
	if o.keepTTL || o.persist || o.expiry.unit != noExpire && o.expiry.unit != unit {
		return noExpire
	}
	return unit
}

// parseExpire reads the number of SETEX or PSETEX.
func parseExpire(c Command) (expiry, string) { return positiveExpire(c.Op, unitOf(c.Op), c.Args[1]) }

func positiveExpire(op Op, unit expireUnit, number []byte) (expiry, string) {
	n, ok := ParseInt(number)
	if !ok {
		return expiry{}, textNotInt
	}
	if n <= 0 {
		return expiry{}, expireText(op)
	}
	return scaleExpire(op, unit, n)
}

// scaleExpire turns seconds into milliseconds.
func scaleExpire(op Op, unit expireUnit, n int64) (expiry, string) {
	if unit == inSeconds || unit == atSeconds {
		if n > math.MaxInt64/1000 || n < math.MinInt64/1000 {
			return expiry{}, expireText(op)
		}
		n *= 1000
	}
	return expiry{unit, n}, ""
}

func expireText(op Op) string { return "ERR invalid expire time in '" + op.Spec().Name + "' command" }

// condition is one of the options of EXPIRE and its kin.
type condition struct {
	expiry         expiry
	nx, xx, gt, lt bool
}

// parseExpireOptions reads EXPIRE, PEXPIRE, EXPIREAT or PEXPIREAT.
func parseExpireOptions(c Command) (o condition, text string) {
	for _, arg := range c.Args[2:] {
		switch {
		case IsWord(arg, "NX"):
			o.nx = true
		case IsWord(arg, "XX"):
			o.xx = true
		case IsWord(arg, "GT"):
			o.gt = true
		case IsWord(arg, "LT"):
			o.lt = true
		default:
			return o, OneLine("ERR Unsupported option " + string(arg[:min(len(arg), MaxQuoted)]))
		}
	}
	switch {
	case o.nx && (o.xx || o.gt || o.lt):
		return o, textNXAlone
	case o.gt && o.lt:
		return o, textGTLT
	}
	n, ok := ParseInt(c.Args[1])
	if !ok {
		return o, textNotInt
	}
	o.expiry, text = scaleExpire(c.Op, unitOf(c.Op), n)
	return o, text
}

func unitOf(op Op) expireUnit {
	switch op {
	case OpExpire, OpSetEx:
		return inSeconds
	case OpPExpire, OpPSetEx:
		return inMillis
	case OpExpireAt:
		return atSeconds
	default:
		return atMillis
	}
}

// IsWord compares an option with its upper case name, in any case.
func IsWord(arg []byte, upper string) bool {
	if len(arg) != len(upper) {
		return false
	}
	for i, c := range arg {
		if 'a' <= c && c <= 'z' {
			c -= 'a' - 'A'
		}
		if c != upper[i] {
			return false
		}
	}
	return true
}
