package kv

import (
	"math"
	"math/big"
	"strconv"
)

func (x call) incr() (Reply, []Write) { return x.add(1) }
func (x call) decr() (Reply, []Write) { return x.add(-1) }

func (x call) addBy() (Reply, []Write) {
	parse := parseNumber
	if x.Op == OpDecrBy {
		parse = parseDecrement
	}
	n, text := parse(x.Args[1])
	if text != "" {
		return ErrorReply(text), nil
	}
	return x.add(n)
}

func (x call) add(n int64) (Reply, []Write) {
	key := x.Args[0]
	old, found := x.lookupString(key)
	if !old.IsString() {
		return replyWrongType, nil
	}
	var sum int64
	if found {
		var ok bool
		if sum, ok = ParseInt(old.Data); !ok || old.Type == Paged {
			return ErrorReply(textNotInt), nil
		}
	}
	if Overflows(sum, n) {
		return ErrorReply(TextOverflow), nil
	}
	sum += n
	return IntReply(sum), x.put(key, strconv.AppendInt(nil, sum, 10), old.ExpireAt)
}

// Overflows says whether sum + n leaves the range of int64.
func Overflows(sum, n int64) bool {
	return n > 0 && sum > math.MaxInt64-n || n < 0 && sum < math.MinInt64-n
}

func (x call) addFloat() (Reply, []Write) {
	n, textArg := ParseFloat(x.Args[1])
	old, found := x.lookupString(x.Args[0])
	if !old.IsString() {
		return replyWrongType, nil
	}
	value, text := new(big.Float), ""
	if found {
		value, text = ParseFloat(old.Data)
	}
	if text != "" || textArg != "" || old.Type == Paged { // Redis judges the value first; the text is the same
		return ErrorReply(TextNotFloat), nil
	}
	sum, text := AddFloats(value, n)
	if text != "" {
		return ErrorReply(text), nil
	}
	return BulkReply(sum), x.put(x.Args[0], sum, old.ExpireAt)
}
