package dict

import (
	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// ExpiryCommands are those on hashes that name their fields after the word FIELDS.
var ExpiryCommands = []kv.Spec{
	{Op: 43, Version: version.V4, Name: "hexpire", Arity: -6, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey,
		Run: seconds.expire, Alone: manyFields, RowsPerArg: rowsPerTimedField,
		Doc: kv.Doc{Group: "hash", Since: "7.4.0", Syntax: "key seconds [NX | XX | GT | LT] FIELDS n field [field ...]", Summary: "Lets fields expire after so many seconds."}},
	{Op: 44, Version: version.V4, Name: "hpexpire", Arity: -6, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey,
		Run: millis.expire, Alone: manyFields, RowsPerArg: rowsPerTimedField,
		Doc: kv.Doc{Group: "hash", Since: "7.4.0", Syntax: "key ms [NX | XX | GT | LT] FIELDS n field [field ...]", Summary: "Like HEXPIRE, in milliseconds."}},
	{Op: 45, Version: version.V4, Name: "hexpireat", Arity: -6, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey,
		Run: atSeconds.expire, Alone: manyFields, RowsPerArg: rowsPerTimedField, ExpiresAt: atSeconds.expiresAt,
		Doc: kv.Doc{Group: "hash", Since: "7.4.0", Syntax: "key unix-seconds [NX | XX | GT | LT] FIELDS n field [field ...]", Summary: "Lets fields expire at a time."}},
	{Op: 46, Version: version.V4, Name: "hpexpireat", Arity: -6, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey,
		Run: atMillis.expire, Alone: manyFields, RowsPerArg: rowsPerTimedField, ExpiresAt: atMillis.expiresAt,
		Doc: kv.Doc{Group: "hash", Since: "7.4.0", Syntax: "key unix-ms [NX | XX | GT | LT] FIELDS n field [field ...]", Summary: "Like HEXPIREAT, in milliseconds."}},
	{Op: 47, Version: version.V4, Name: "httl", Arity: -5, Flags: kv.FlagsFastRead | kv.FlagIdleTimes, Keys: kv.OneKey, Run: seconds.ttl,
		Doc: kv.Doc{Group: "hash", Since: "7.4.0", Syntax: "key FIELDS n field [field ...]", Summary: "Tells the seconds that each field has left: -1 without an expiry, -2 if it is missing."}},
	{Op: 48, Version: version.V4, Name: "hpttl", Arity: -5, Flags: kv.FlagsFastRead | kv.FlagIdleTimes, Keys: kv.OneKey, Run: millis.ttl,
		Doc: kv.Doc{Group: "hash", Since: "7.4.0", Syntax: "key FIELDS n field [field ...]", Summary: "Like HTTL, in milliseconds."}},
	{Op: 49, Version: version.V4, Name: "hexpiretime", Arity: -5, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: atSeconds.ttl,
		Doc: kv.Doc{Group: "hash", Since: "7.4.0", Syntax: "key FIELDS n field [field ...]", Summary: "Like HTTL, as a Unix time."}},
	{Op: 60, Version: version.V4, Name: "hpexpiretime", Arity: -5, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: atMillis.ttl,
		Doc: kv.Doc{Group: "hash", Since: "7.4.0", Syntax: "key FIELDS n field [field ...]", Summary: "Like HEXPIRETIME, in milliseconds."}},
	{Op: 61, Version: version.V4, Name: "hpersist", Arity: -5, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey,
		Run: hpersist, Alone: manyFields, RowsPerArg: rowsPerTimedField,
		Doc: kv.Doc{Group: "hash", Since: "7.4.0", Syntax: "key FIELDS n field [field ...]", Summary: "Removes the expiry of fields."}},
	{Op: 62, Version: version.V4, Name: "hgetex", Arity: -5, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey,
		Run: hgetex, RowsPerArg: rowsPerTimedField, Alone: kv.Command.IsWrite, ExpiresAt: getSyntax.expiresAt, GetsSeparate: getsValueRow,
		Doc: kv.Doc{Group: "hash", Since: "8.0.0", Syntax: "key [EX seconds | PX ms | EXAT unix-seconds | PXAT unix-ms | PERSIST] FIELDS n field [field ...]", Summary: "Reads fields and changes their expiry."}},
	{Op: 63, Version: version.V4, Name: "hsetex", Arity: -6, Flags: kv.FlagsGrow | kv.FlagFast, Keys: kv.OneKey,
		Run: hsetex, RowsPerArg: rowsPerTimedField, ExpiresAt: setSyntax.expiresAt, NewOption: keyConditionOption,
		Doc: kv.Doc{Group: "hash", Since: "8.0.0", Syntax: "key [NX | XX] [FNX | FXX] [EX seconds | PX ms | EXAT unix-seconds | PXAT unix-ms | KEEPTTL] FIELDS n field value [field value ...]", Summary: "Stores fields with an expiry. With FNX none of them may exist, and with FXX all must. NX and XX ask the same of the key."}},
	{Op: 64, Version: version.V4, Name: "hgetdel", Arity: -5, Flags: kv.FlagWrite | kv.FlagFast, Keys: kv.OneKey,
		Run: hgetdel, RowsPerArg: rowsPerTimedField, Alone: kv.Command.IsWrite, Event: kv.EventHDel,
		Doc: kv.Doc{Group: "hash", Since: "8.0.0", Syntax: "key FIELDS n field [field ...]", Summary: "Reads fields and removes them."}},
	{Op: opPurge, Version: version.V4, Name: "purge-fields", Arity: 3, Flags: kv.FlagWrite | kv.FlagInternal, Keys: kv.OneKey, Run: purgeFields},
}

// manyFields says whether the reply, a number for each field, is too long to share a batch.
func manyFields(c kv.Command) bool { return len(c.Args) > 128 }

const opPurge = 65

// PurgeCommand returns the write with which a Tick deletes expired fields, up to about so many rows.
// Its reply is their number.
func PurgeCommand(db uint8, key []byte, rows int) kv.Command {
	return kv.Command{Op: opPurge, DB: db, Args: [][]byte{key, kv.IntText(int64(rows))}}
}

func purgeFields(s *kv.Stage) kv.Reply {
	limit := s.IntFrom(s.Args[1], 1, kv.TextPositive)
	return kv.IntReply(openHash(s).purge(limit))
}

// purgeFor deletes twice as many expired fields as a command may give an expiry. That bounds the
// size of a hash that transactions keep so busy that no Tick gets a turn.
func (d Dict) purgeFor(fields int) { d.purge(2 * rowsPerTimedField * int64(fields)) }

// What the commands answer for a field.
const (
	noField       = -2
	noExpiry      = -1
	expiryKept    = 0
	expiryChanged = 1
	fieldDeleted  = 2
)

// forFields returns an array with the reply of fn for each name.
func (d Dict) forFields(names [][]byte, fn func(field) kv.Reply) kv.Reply {
	d.PrefetchNames(names)
	items := make([]kv.Reply, len(names))
	for i, name := range names {
		items[i] = fn(d.lookUp(name))
	}
	return kv.ArrayOf(items...)
}

// expireAt gives a live field an expiry, or deletes it if that is over.
func (d Dict) expireAt(f field, at int64) int64 {
	if at <= d.Stage.Now {
		d.remove(f)
		d.NotifyOnce(kv.EventHDel)
		return fieldDeleted
	}
	d.setExpiry(f, at)
	d.NotifyOnce(kv.EventHExpire)
	return expiryChanged
}

// expire is HEXPIRE and its like.
func (u unit) expire(s *kv.Stage) kv.Reply {
	h := openHash(s) // Redis checks the type before the arguments
	at := u.parse(s, s.Args[1])
	cond, names := expireArgs(s)
	h.purgeFor(len(names))
	return h.forFields(names, func(f field) kv.Reply {
		if !f.live {
			return kv.IntReply(noField)
		}
		if !cond.allows(f.expiry, at) {
			return kv.IntReply(expiryKept)
		}
		return kv.IntReply(h.expireAt(f, at))
	})
}

// ttl is HTTL and its like. Unlike TTL they round up.
func (u unit) ttl(s *kv.Stage) kv.Reply {
	h := openHash(s)
	return h.forFields(onlyFields(s), func(f field) kv.Reply {
		switch {
		case !f.live:
			return kv.IntReply(noField)
		case f.expiry == 0:
			return kv.IntReply(noExpiry)
		}
		ms := s.ToWall(f.expiry)
		if !u.absolute {
			ms = max(1, f.expiry-s.Now-s.Leader.Ahead)
		}
		return kv.IntReply((ms + u.ms - 1) / u.ms)
	})
}

func hpersist(s *kv.Stage) kv.Reply {
	h := openHash(s)
	return h.forFields(onlyFields(s), func(f field) kv.Reply { return kv.IntReply(h.persist(f)) })
}

func (d Dict) persist(f field) int64 {
	switch {
	case !f.live:
		return noField
	case f.expiry == 0:
		return noExpiry
	}
	d.setExpiry(f, 0)
	d.NotifyOnce(kv.EventHPersist)
	return expiryChanged
}

func hgetdel(s *kv.Stage) kv.Reply {
	h := openHash(s)
	return h.forFields(onlyFields(s), func(f field) kv.Reply {
		value := h.numbered(f)
		if f.live {
			h.remove(f)
		}
		return h.valueReply(f, value)
	})
}

func hgetex(s *kv.Stage) kv.Reply {
	h := openHash(s)
	o := getSyntax.parse(s)
	if o.expires() {
		h.purgeFor(len(o.fields))
	}
	return h.forFields(o.fields, func(f field) kv.Reply {
		value := h.numbered(f)
		if o.noTime {
			h.persist(f)
		} else if o.expires() && f.live {
			h.expireAt(f, o.at)
		}
		return h.valueReply(f, value)
	})
}

func hsetex(s *kv.Stage) kv.Reply {
	o := setSyntax.parse(s)
	h, n := openHash(s), len(o.fields)/2
	if o.keyCondition == "NX" && h.Exists() || o.keyCondition == "XX" && !h.Exists() {
		return kv.IntReply(0)
	}
	h.purgeFor(n)
	h.prefetch(n, func(i int) []byte { return o.fields[2*i] })
	for i := 0; i < n && o.conditional; i++ {
		if h.Has(o.fields[2*i]) != o.mustExist {
			return kv.IntReply(0)
		}
	}
	over := o.expires() && o.at <= s.Now
	for i := range n {
		f, value := h.lookUp(o.fields[2*i]), o.fields[2*i+1]
		switch {
		case o.noTime:
			h.set(f, value, f.keptExpiry())
		case !over:
			h.set(f, value, o.at)
		case f.live:
			h.remove(f)
		}
	}
	h.Notify(kv.EventHSet)
	if over {
		h.Notify(kv.EventHDel)
	} else if o.expires() {
		h.Notify(kv.EventHExpire)
	}
	return kv.IntReply(1)
}
