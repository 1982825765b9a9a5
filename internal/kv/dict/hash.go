package dict

import (
	"math"
	"math/big"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// HashCommands are those on hashes. A hash is a Dict whose values are numbered.
var HashCommands = []kv.Spec{
	{Op: 70, Version: version.V2, Name: "hset", Arity: -4, Flags: kv.FlagsGrow | kv.FlagFast, Keys: kv.OneKey, Run: hset, Event: kv.EventHSet,
		RowsPerArg: 1,
		Doc:        kv.Doc{Group: "hash", Since: "2.0.0", Syntax: "key field value [field value ...]", Summary: "Stores fields and counts the new ones."}},
	{Op: 71, Version: version.V2, Name: "hmset", Arity: -4, Flags: kv.FlagsGrow | kv.FlagFast, Keys: kv.OneKey, Run: hmset, Event: kv.EventHSet,
		RowsPerArg: 1,
		Doc:        kv.Doc{Group: "hash", Since: "2.0.0", Syntax: "key field value [field value ...]", Summary: "Like HSET, and answers OK."}},
	{Op: 72, Version: version.V2, Name: "hsetnx", Arity: 4, Flags: kv.FlagsGrow | kv.FlagFast, Keys: kv.OneKey, Run: hsetnx, Event: kv.EventHSet,
		Doc: kv.Doc{Group: "hash", Since: "2.0.0", Syntax: "key field value", Summary: "Stores a field if it is missing."}},
	{Op: 73, Version: version.V2, Name: "hget", Arity: 3, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: hget,
		Doc: kv.Doc{Group: "hash", Since: "2.0.0", Syntax: "key field", Summary: "Reads a field."}},
	{Op: 74, Version: version.V2, Name: "hmget", Arity: -3, Flags: kv.FlagsFastRead | kv.FlagPages, Keys: kv.OneKey, Run: hmget,
		Doc: kv.Doc{Group: "hash", Since: "2.0.0", Syntax: "key field [field ...]", Summary: "Reads several fields."}},
	{Op: 75, Version: version.V2, Name: "hdel", Arity: -3, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey, Run: deleteFrom(kv.Hash), Event: kv.EventHDel,
		RowsPerArg: 2,
		Doc:        kv.Doc{Group: "hash", Since: "2.0.0", Syntax: "key field [field ...]", Summary: "Removes fields and counts those that existed."}},
	{Op: 76, Version: version.V2, Name: "hexists", Arity: 3, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: memberOf(kv.Hash),
		Doc: kv.Doc{Group: "hash", Since: "2.0.0", Syntax: "key field", Summary: "Tells whether a field exists."}},
	{Op: 77, Version: version.V2, Name: "hlen", Arity: 2, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: hlen,
		Doc: kv.Doc{Group: "hash", Since: "2.0.0", Syntax: "key", Summary: "Counts the fields."}},
	{Op: 78, Version: version.V2, Name: "hstrlen", Arity: 3, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: hstrlen,
		Doc: kv.Doc{Group: "hash", Since: "3.2.0", Syntax: "key field", Summary: "Counts the bytes of a field's value."}},
	{Op: 79, Version: version.V2, Name: "hgetall", Arity: 2, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: hgetall,
		Doc: kv.Doc{Group: "hash", Since: "2.0.0", Syntax: "key", Summary: "Reads all fields and values."}},
	{Op: 80, Version: version.V2, Name: "hkeys", Arity: 2, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: hkeys,
		Doc: kv.Doc{Group: "hash", Since: "2.0.0", Syntax: "key", Summary: "Lists the fields."}},
	{Op: 81, Version: version.V2, Name: "hvals", Arity: 2, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: hvals,
		Doc: kv.Doc{Group: "hash", Since: "2.0.0", Syntax: "key", Summary: "Lists the values."}},
	{Op: 82, Version: version.V2, Name: "hincrby", Arity: 4, Flags: kv.FlagsGrow | kv.FlagFast, Keys: kv.OneKey, Run: hincrby, Event: kv.EventHIncrBy,
		Doc: kv.Doc{Group: "hash", Since: "2.0.0", Syntax: "key field n", Summary: "Adds n to the 64-bit integer in a field."}},
	{Op: 83, Version: version.V2, Name: "hincrbyfloat", Arity: 4, Flags: kv.FlagsGrow | kv.FlagFast, Keys: kv.OneKey,
		Run: hincrbyfloat, Weight: kv.WeighRewrite, Event: kv.EventHIncrByFloat,
		Doc: kv.Doc{Group: "hash", Since: "2.6.0", Syntax: "key field x", Summary: "Adds x to the decimal number in a field."}},
	{Op: 84, Version: version.V2, Name: "hrandfield", Arity: -2, Flags: kv.FlagReadOnly | kv.FlagPages, Keys: kv.OneKey, Run: hrandfield,
		Doc: kv.Doc{Group: "hash", Since: "6.2.0", Syntax: "key [count [WITHVALUES]]", Summary: "Picks fields at random. A negative count allows repeats."}},
	{Op: 85, Version: version.V2, Name: "hscan", Arity: -3, Flags: kv.FlagReadOnly, Keys: kv.OneKey, Run: ScanOf(kv.Hash, orderedFields),
		NewOption: noValuesOption,
		Doc:       kv.Doc{Group: "hash", Since: "2.8.0", Syntax: "key cursor [MATCH pattern] [COUNT n] [NOVALUES]", Summary: "Walks the fields and values."}},
}

func openHash(s *kv.Stage) Dict { return Dict{s.Open(s.Args[0], kv.Hash)} }

// setValue stores a field, which keeps its expiry.
func (d Dict) setValue(name, value []byte) {
	f := d.lookUp(name)
	d.set(f, value, f.keptExpiry())
}

// valueReply takes the field's numbered value, since the command may have removed its row.
func (d Dict) valueReply(f field, value []byte) kv.Reply {
	if !f.live {
		return kv.Reply{}
	}
	d.Stage.Hold(len(f.row) - len(f.stored()) + len(value))
	return kv.BulkReply(payload(value))
}

func (d Dict) field(name []byte) kv.Reply {
	f := d.lookUp(name)
	return d.valueReply(f, d.numbered(f))
}

func hlen(s *kv.Stage) kv.Reply { return kv.IntReply(openHash(s).count()) }

func hset(s *kv.Stage) kv.Reply {
	if len(s.Args)%2 == 0 {
		return s.FailArity()
	}
	h := openHash(s)
	var added int64
	h.prefetch(len(s.Args)/2, func(i int) []byte { return s.Args[1+2*i] })
	for i := 1; i < len(s.Args); i += 2 {
		f := h.lookUp(s.Args[i])
		if !f.live {
			added++
		}
		h.set(f, s.Args[i+1], 0)
	}
	return kv.IntReply(added)
}

func hmset(s *kv.Stage) kv.Reply {
	hset(s)
	return kv.ReplyOK
}

func hsetnx(s *kv.Stage) kv.Reply {
	if openHash(s).Has(s.Args[1]) {
		return kv.IntReply(0)
	}
	return hset(s)
}

func hget(s *kv.Stage) kv.Reply { return openHash(s).field(s.Args[1]) }

func hstrlen(s *kv.Stage) kv.Reply { return kv.IntReply(int64(len(hget(s).Data))) }

func hmget(s *kv.Stage) kv.Reply {
	h, names := openHash(s), s.Args[1:]
	h.PrefetchNames(names)
	n := int64(len(names))
	return h.List(kv.Listing{Kind: kv.Array, Most: n, Counted: true, Len: func() int64 { return n }, Fill: func(add func(kv.Reply)) {
		for _, name := range names {
			add(h.field(name))
		}
	}})
}

func deleteFrom(t kv.Type) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply { return kv.IntReply(Dict{s.Open(s.Args[0], t)}.delete(s.Args[1:]...)) }
}

func memberOf(t kv.Type) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply { return kv.FlagReply(Dict{s.Open(s.Args[0], t)}.Has(s.Args[1])) }
}

func hgetall(s *kv.Stage) kv.Reply {
	h := openHash(s)
	if h.large() {
		return h.ListSample(kv.Map, h.Len, NameColumn, valueColumn)
	}
	return kv.Reply{Kind: kv.Map, Items: orderedFields(h.all())}
}

func hkeys(s *kv.Stage) kv.Reply {
	h := openHash(s)
	if h.large() {
		return h.ListSample(kv.Array, h.Len, NameColumn)
	}
	var entries []Entry
	h.Each(func(name, value []byte) bool { // the values must not count towards the limit
		entries = append(entries, h.keep(name, value[:len(value)-len(payload(value))]))
		return true
	})
	return kv.ArrayOf(Names(inInsertionOrder(entries))...)
}

func hvals(s *kv.Stage) kv.Reply {
	h := openHash(s)
	if h.large() {
		return h.ListSample(kv.Array, h.Len, valueColumn)
	}
	var items []kv.Reply
	for _, e := range inInsertionOrder(h.all()) {
		items = append(items, kv.BulkReply(payload(e.Value)))
	}
	return kv.ArrayOf(items...)
}

func hincrby(s *kv.Stage) kv.Reply {
	n, sum := s.Int(s.Args[2]), int64(0)
	h := openHash(s)
	if old, ok := h.Find(s.Args[1]); ok {
		sum = s.IntFrom(payload(old), math.MinInt64, "ERR hash value is not an integer")
	}
	if kv.Overflows(sum, n) {
		return s.Fail(kv.TextOverflow)
	}
	h.setValue(s.Args[1], kv.IntText(sum+n))
	return kv.IntReply(sum + n)
}

func hincrbyfloat(s *kv.Stage) kv.Reply {
	n, text := kv.ParseFloat(s.Args[2])
	if text != "" {
		return s.Fail(text)
	} else if n.IsInf() {
		return s.Fail("ERR value is NaN or Infinity")
	}
	h, value := openHash(s), new(big.Float)
	if old, ok := h.Find(s.Args[1]); ok {
		if value, text = kv.ParseFloat(payload(old)); text != "" {
			return s.Fail("ERR hash value is not a float")
		}
	}
	sum, text := kv.AddFloats(value, n)
	s.Fail(text)
	h.setValue(s.Args[1], sum)
	return kv.BulkReply(sum)
}

func hrandfield(s *kv.Stage) kv.Reply {
	if len(s.Args) == 1 {
		return kv.FirstOrNil(Names(openHash(s).Sample(1)))
	}
	count, withValues := s.SampleOptions("WITHVALUES")
	if s.Paged() && withValues {
		return openHash(s).ListSample(kv.Pairs, count, NameColumn, valueColumn)
	} else if s.Paged() {
		return openHash(s).ListSample(kv.Array, count, NameColumn)
	}
	entries := openHash(s).Sample(count)
	if count > 0 {
		entries = inInsertionOrder(entries)
	}
	if withValues {
		return kv.Reply{Kind: kv.Pairs, Items: namesAndValues(entries)}
	}
	return kv.ArrayOf(Names(entries)...)
}

// Names returns the names as bulk strings.
func Names(entries []Entry) []kv.Reply {
	items := make([]kv.Reply, len(entries))
	for i, e := range entries {
		items[i] = kv.BulkReply(e.Name)
	}
	return items
}

func namesAndValues(entries []Entry) []kv.Reply {
	items := make([]kv.Reply, 0, 2*len(entries))
	for _, e := range entries {
		items = append(items, kv.BulkReply(e.Name), kv.BulkReply(payload(e.Value)))
	}
	return items
}

func orderedFields(entries []Entry) []kv.Reply { return namesAndValues(inInsertionOrder(entries)) }
