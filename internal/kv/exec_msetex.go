package kv

import (
	"math"
	"slices"
)

// msetExpiring has the events of MSETEX with an expiry. Redis sends those of SET in the other order.
var msetExpiring = []Event{EventExpire, EventSet}

// pairs returns the keys of MSET, MSETNX or MSETEX, each followed by its value. It returns nil
// for other commands.
func (c Command) pairs() [][]byte {
	if c.Op.Spec().Keys == keyPairs {
		return c.Args
	}
	if c.Op != OpMSetEx || len(c.Args) == 0 {
		return nil
	}
	pairs, _ := countedPairs(c.Args)
	return pairs
}

// countedPairs returns keys and values that follow the number of the keys.
func countedPairs(args [][]byte) (pairs [][]byte, refusal string) {
	n, ok := ParseInt(args[0])
	if !ok || n <= 0 || n > math.MaxInt32 {
		return nil, "ERR invalid numkeys value"
	}
	if 2*n >= int64(len(args)) {
		return nil, "ERR wrong number of key-value pairs"
	}
	return args[1 : 1+2*n], ""
}

func msetExKeys(c Command) [][]byte {
	pairs := c.pairs()
	keys := make([][]byte, len(pairs)/2)
	for i := range keys {
		keys[i] = pairs[2*i]
	}
	return keys
}

func parseMSetEx(c Command) (options, string) {
	pairs, text := countedPairs(c.Args)
	if text != "" {
		return options{}, text
	}
	return parseOptions(c.Op, c.Args[1+len(pairs):])
}

func (x call) msetEx() (Reply, []Write) {
	o, text := parseMSetEx(x.command())
	if text != "" {
		return ErrorReply(text), nil
	}
	pairs := x.command().pairs()
	writes := make([]Write, 0, len(pairs)/2)
	for pair := range slices.Chunk(pairs, 2) {
		key, data := pair[0], pair[1]
		x.Now = x.timeOf(x.DB, key) // Each group has its own log time.
		at, ok := x.logTime(o.expiry)
		if !ok {
			return ErrorReply(expireText(x.Op)), nil
		}
		var old Value
		var found bool
		if o.nx || o.xx || o.keepTTL {
			old, found = x.lookup(key)
		}
		if o.nx && found || o.xx && !found {
			return IntReply(0), nil
		}
		w := x.replace(key, data, old, o, at)[0]
		if o.expiry.unit != noExpire && !w.Delete {
			w.Events = msetExpiring
		}
		writes = append(writes, w)
	}
	return IntReply(1), writes
}
