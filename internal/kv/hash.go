package kv

import (
	"math"
	"math/big"
)

// A hash is a dict whose values are numbered.
var hashCommands = []Spec{
	{Name: "hset", Arity: -4, Flags: grows | FlagFast, Keys: oneKey, run: (*stage).hset,
		Doc: Doc{"hash", "2.0.0", "key field value [field value ...]", "Stores fields and counts the new ones."}},
	{Name: "hmset", Arity: -4, Flags: grows | FlagFast, Keys: oneKey, run: (*stage).hmset,
		Doc: Doc{"hash", "2.0.0", "key field value [field value ...]", "Like HSET, and answers OK."}},
	{Name: "hsetnx", Arity: 4, Flags: grows | FlagFast, Keys: oneKey, run: (*stage).hsetnx,
		Doc: Doc{"hash", "2.0.0", "key field value", "Stores a field if it is missing."}},
	{Name: "hget", Arity: 3, Flags: fastRead, Keys: oneKey, run: (*stage).hget,
		Doc: Doc{"hash", "2.0.0", "key field", "Reads a field."}},
	{Name: "hmget", Arity: -3, Flags: fastRead, Keys: oneKey, run: (*stage).hmget,
		Doc: Doc{"hash", "2.0.0", "key field [field ...]", "Reads several fields."}},
	{Name: "hdel", Arity: -3, Flags: FlagWrite | FlagFast, Keys: oneKey, run: deleteFrom(Hash),
		Doc: Doc{"hash", "2.0.0", "key field [field ...]", "Removes fields and counts those that existed."}},
	{Name: "hexists", Arity: 3, Flags: fastRead, Keys: oneKey, run: memberOf(Hash),
		Doc: Doc{"hash", "2.0.0", "key field", "Tells whether a field exists."}},
	{Name: "hlen", Arity: 2, Flags: fastRead, Keys: oneKey, run: lengthOf(Hash),
		Doc: Doc{"hash", "2.0.0", "key", "Counts the fields."}},
	{Name: "hstrlen", Arity: 3, Flags: fastRead, Keys: oneKey, run: (*stage).hstrlen,
		Doc: Doc{"hash", "3.2.0", "key field", "Counts the bytes of a field's value."}},
	{Name: "hgetall", Arity: 2, Flags: FlagReadOnly, Keys: oneKey, run: (*stage).hgetall,
		Doc: Doc{"hash", "2.0.0", "key", "Reads all fields and values, oldest first."}},
	{Name: "hkeys", Arity: 2, Flags: FlagReadOnly, Keys: oneKey, run: (*stage).hkeys,
		Doc: Doc{"hash", "2.0.0", "key", "Lists the fields."}},
	{Name: "hvals", Arity: 2, Flags: FlagReadOnly, Keys: oneKey, run: (*stage).hvals,
		Doc: Doc{"hash", "2.0.0", "key", "Lists the values."}},
	{Name: "hincrby", Arity: 4, Flags: grows | FlagFast, Keys: oneKey, run: (*stage).hincrby,
		Doc: Doc{"hash", "2.0.0", "key field n", "Adds n to the 64-bit integer in a field."}},
	{Name: "hincrbyfloat", Arity: 4, Flags: grows | FlagFast, Keys: oneKey, run: (*stage).hincrbyfloat, weight: rewrites,
		Doc: Doc{"hash", "2.6.0", "key field x", "Adds x to the decimal number in a field."}},
	{Name: "hrandfield", Arity: -2, Flags: FlagReadOnly, Keys: oneKey, run: (*stage).hrandfield,
		Doc: Doc{"hash", "6.2.0", "key [count [WITHVALUES]]", "Picks fields at random. A negative count allows repeats."}},
	{Name: "hscan", Arity: -3, Flags: FlagReadOnly, Keys: oneKey, run: scanOf(Hash, orderedFields),
		Doc: Doc{"hash", "2.8.0", "key cursor [MATCH pattern] [COUNT n]", "Walks the fields and values."}},
}

func (s *stage) hash() dict { return dict{s.open(s.args[0], Hash)} }

// setField stores a field, which keeps its place in the order.
func (d dict) setField(field, value []byte) {
	if old, ok := d.find(field); ok {
		d.update(entrySub(field), old, numbered(sequence(old), value))
	} else {
		d.addLast(field, value)
	}
}

func (d dict) field(name []byte) Reply {
	value, ok := d.find(name)
	if !ok {
		return Reply{}
	}
	d.stage.hold(len(value))
	return BulkReply(payload(value))
}

func (s *stage) hset() Reply {
	if len(s.args)%2 == 0 {
		return s.failArity()
	}
	h := s.hash()
	before := h.Len
	for i := 1; i < len(s.args); i += 2 {
		h.setField(s.args[i], s.args[i+1])
	}
	return IntReply(h.Len - before)
}

func (s *stage) hmset() Reply {
	s.hset()
	return replyOK
}

func (s *stage) hsetnx() Reply {
	if s.hash().has(s.args[1]) {
		return IntReply(0)
	}
	return s.hset()
}

func (s *stage) hget() Reply { return s.hash().field(s.args[1]) }

func (s *stage) hstrlen() Reply { return IntReply(int64(len(s.hget().Data))) }

func (s *stage) hmget() Reply {
	h, items := s.hash(), make([]Reply, len(s.args)-1)
	for i, name := range s.args[1:] {
		items[i] = h.field(name)
	}
	return arrayOf(items...)
}

func deleteFrom(t Type) func(*stage) Reply {
	return func(s *stage) Reply { return IntReply(dict{s.open(s.args[0], t)}.delete(s.args[1:]...)) }
}

func memberOf(t Type) func(*stage) Reply {
	return func(s *stage) Reply { return flagReply(dict{s.open(s.args[0], t)}.has(s.args[1])) }
}

func (s *stage) hgetall() Reply { return Reply{Kind: Map, Items: orderedFields(s.hash().all())} }

func (s *stage) hkeys() Reply {
	var entries []entry
	h := s.hash()
	h.each(func(name, value []byte) bool { // the values must not count towards the limit
		entries = append(entries, h.keep(name, value[:len(value)-len(payload(value))]))
		return true
	})
	return arrayOf(names(inInsertionOrder(entries))...)
}

func (s *stage) hvals() Reply {
	var items []Reply
	for _, e := range inInsertionOrder(s.hash().all()) {
		items = append(items, BulkReply(payload(e.value)))
	}
	return arrayOf(items...)
}

func (s *stage) hincrby() Reply {
	n, sum := s.int(s.args[2]), int64(0)
	h := s.hash()
	if old, ok := h.find(s.args[1]); ok {
		sum = s.intFrom(payload(old), math.MinInt64, "ERR hash value is not an integer")
	}
	if overflows(sum, n) {
		return s.fail(textOverflow)
	}
	h.setField(s.args[1], intText(sum+n))
	return IntReply(sum + n)
}

func (s *stage) hincrbyfloat() Reply {
	n, text := parseFloat(s.args[2])
	if text != "" {
		return s.fail(text)
	} else if n.IsInf() {
		return s.fail("ERR value is NaN or Infinity")
	}
	h, value := s.hash(), new(big.Float)
	if old, ok := h.find(s.args[1]); ok {
		if value, text = parseFloat(payload(old)); text != "" {
			return s.fail("ERR hash value is not a float")
		}
	}
	sum, text := addFloats(value, n)
	s.fail(text)
	h.setField(s.args[1], sum)
	return BulkReply(sum)
}

func (s *stage) hrandfield() Reply {
	if len(s.args) == 1 {
		return firstOrNil(names(s.hash().sample(1)))
	}
	count, withValues := s.sampleOptions("WITHVALUES")
	entries := s.hash().sample(count)
	if count > 0 {
		inInsertionOrder(entries)
	}
	if withValues {
		return Reply{Kind: Pairs, Items: namesAndValues(entries)}
	}
	return arrayOf(names(entries)...)
}

// sampleOptions reads "count [option]" behind the key.
func (s *stage) sampleOptions(option string) (count int64, with bool) {
	count, with = s.negatable(s.args[1]), len(s.args) > 2
	if len(s.args) > 3 || with && !is(s.args[2], option) {
		s.fail(textSyntax)
	} else if with && max(count, -count) > math.MaxInt64/2 {
		s.fail("ERR value is out of range")
	}
	return count, with
}

func names(entries []entry) []Reply {
	items := make([]Reply, len(entries))
	for i, e := range entries {
		items[i] = BulkReply(e.name)
	}
	return items
}

func namesAndValues(entries []entry) []Reply {
	items := make([]Reply, 0, 2*len(entries))
	for _, e := range entries {
		items = append(items, BulkReply(e.name), BulkReply(payload(e.value)))
	}
	return items
}

func orderedFields(entries []entry) []Reply { return namesAndValues(inInsertionOrder(entries)) }
