package kv

import "shardkv/internal/version"

// Op is the number of a command on the wire and in the log: it never changes
// its meaning. testdata/numbers.golden, at the root of the repository, lists them all.
type Op uint8

// The commands. Zero is no command.
const (
	OpGet         Op = 1
	OpSet         Op = 2
	OpSetEx       Op = 3
	OpPSetEx      Op = 4
	OpSetNX       Op = 5
	OpGetSet      Op = 6
	OpGetEx       Op = 7
	OpGetDel      Op = 8
	OpAppend      Op = 9
	OpStrLen      Op = 10
	OpGetRange    Op = 11
	OpSetRange    Op = 12
	OpIncr        Op = 13
	OpDecr        Op = 14
	OpIncrBy      Op = 15
	OpDecrBy      Op = 16
	OpIncrByFloat Op = 17
	OpMGet        Op = 18
	OpMSet        Op = 19
	OpDel         Op = 20
	OpUnlink      Op = 21
	OpExists      Op = 22
	OpExpire      Op = 23
	OpPExpire     Op = 24
	OpExpireAt    Op = 25
	OpPExpireAt   Op = 26
	OpTTL         Op = 27
	OpPTTL        Op = 28
	OpExpireTime  Op = 29
	OpPExpireTime Op = 30
	OpPersist     Op = 31
	OpType        Op = 32
	OpSubstr      Op = 33
	OpTouch       Op = 34
	OpGetBit      Op = 35
	OpSetBit      Op = 36
	OpBitCount    Op = 37
	OpBitPos      Op = 38
	OpMSetNX      Op = 39
	OpDelEx       Op = 86
	OpDelIfEq     Op = 87
	OpMSetEx      Op = 88
)

// The ops of a feed's relay. Clients cannot name them.
const (
	OpFeed     Op = 248
	OpTrimFeed Op = 242
)

// IsFeed says whether an op is one of those.
func (o Op) IsFeed() bool { return o == OpFeed || o == OpTrimFeed }

// OpLoad is the op of LoadCommand.
const OpLoad Op = 254

const (
	FlagsGrow     = FlagWrite | FlagDenyOOM
	FlagsFastRead = FlagReadOnly | FlagFast
)

var (
	OneKey     = KeyRange{1, 1, 1}
	TwoKeys    = KeyRange{1, 2, 1}
	AllButLast = KeyRange{1, -2, 1}
	AllKeys    = KeyRange{1, -1, 1}
	keyPairs   = KeyRange{1, -1, 2}
)

// table has a row for each command on strings and expiry. A new row takes the newest cluster
// version, even for a read, because older nodes cannot decode its op. A write with
// options needs a check, which may never become stricter: logs must still decode.
var table = []Spec{
	{Op: OpGet, Version: version.V1, Name: "get", Arity: 2, Flags: FlagReadOnly | FlagFast | FlagPages, Keys: OneKey, exec: read(call.get),
		Doc: Doc{"string", "1.0.0", "key", "Reads a value, or nil if the key is missing."}},
	{Op: OpSet, Version: version.V1, Name: "set", Arity: -3, Flags: FlagsGrow, Keys: OneKey, exec: call.set,
		value: 1, check: parses(parseSet), Alone: setGets, NewOption: setComparison, Event: EventSet,
		Doc: Doc{"string", "1.0.0", "key value [NX | XX | IFEQ old | IFNE old] [GET] [EX s | PX ms | EXAT unix-s | PXAT unix-ms | KEEPTTL]", "Stores a value."}},
	{Op: OpSetEx, Version: version.V1, Name: "setex", Arity: 4, Flags: FlagsGrow, Keys: OneKey, exec: call.setEx,
		value: 2, check: parses(parseExpire), Event: EventSet,
		Doc: Doc{"string", "2.0.0", "key s value", "Stores a value for so many seconds."}},
	{Op: OpPSetEx, Version: version.V1, Name: "psetex", Arity: 4, Flags: FlagsGrow, Keys: OneKey, exec: call.setEx,
		value: 2, check: parses(parseExpire), Event: EventSet,
		Doc: Doc{"string", "2.6.0", "key ms value", "Stores a value for so many milliseconds."}},
	{Op: OpSetNX, Version: version.V1, Name: "setnx", Arity: 3, Flags: FlagsGrow | FlagFast, Keys: OneKey, exec: call.setNX,
		value: 1, Event: EventSet,
		Doc: Doc{"string", "1.0.0", "key value", "Stores a value if the key is missing."}},
	{Op: OpGetSet, Version: version.V1, Name: "getset", Arity: 3, Flags: FlagsGrow | FlagFast, Keys: OneKey, exec: call.getSet,
		value: 1, Alone: Command.IsWrite, Event: EventSet,
		Doc: Doc{"string", "1.0.0", "key value", "Stores a value and answers with the one it replaced."}},
	{Op: OpGetEx, Version: version.V1, Name: "getex", Arity: -2, Flags: FlagWrite | FlagFast, Keys: OneKey, exec: call.getEx,
		check: checkGetEx, Reads: keyOnly, Alone: Command.IsWrite, Weight: WeighRewrite, Event: EventExpire, GetsSeparate: getsPages,
		Doc: Doc{"string", "6.2.0", "key [EX s | PX ms | EXAT unix-s | PXAT unix-ms | PERSIST]", "Reads a value and changes its expiry."}},
	{Op: OpGetDel, Version: version.V1, Name: "getdel", Arity: 2, Flags: FlagWrite | FlagFast, Keys: OneKey, exec: call.getDel,
		Alone: Command.IsWrite,
		Doc:   Doc{"string", "6.2.0", "key", "Reads a value and removes its key."}},
	{Op: OpAppend, Version: version.V1, Name: "append", Arity: 3, Flags: FlagsGrow | FlagFast, Keys: OneKey, exec: call.append,
		value: 1, Weight: WeighRewrite, Event: EventAppend,
		Doc: Doc{"string", "2.0.0", "key value", "Adds bytes at the end of a value and answers with the new length."}},
	{Op: OpStrLen, Version: version.V1, Name: "strlen", Arity: 2, Flags: FlagReadOnly | FlagFast, Keys: OneKey, exec: read(call.strLen),
		Doc: Doc{"string", "2.2.0", "key", "Counts the bytes of a value."}},
	{Op: OpGetRange, Version: version.V1, Name: "getrange", Arity: 4, Flags: FlagReadOnly, Keys: OneKey, exec: read(call.getRange),
		check: parses(parseRange),
		Doc:   Doc{"string", "2.4.0", "key start end", "Reads the bytes from start to end, both included."}},
	{Op: OpSetRange, Version: version.V1, Name: "setrange", Arity: 4, Flags: FlagsGrow, Keys: OneKey, exec: call.setRange,
		value: 2, check: withinLatest(parseOffset), Weight: WeighRewrite, Event: EventSetRange,
		Doc: Doc{"string", "2.2.0", "key offset value", "Writes bytes at an offset, padding with zeros."}},
	{Op: OpIncr, Version: version.V1, Name: "incr", Arity: 2, Flags: FlagsGrow | FlagFast, Keys: OneKey, exec: call.incr, Event: EventIncrBy,
		Doc: Doc{"string", "1.0.0", "key", "Adds 1 to a 64-bit integer."}},
	{Op: OpDecr, Version: version.V1, Name: "decr", Arity: 2, Flags: FlagsGrow | FlagFast, Keys: OneKey, exec: call.decr, Event: EventIncrBy,
		Doc: Doc{"string", "1.0.0", "key", "Subtracts 1 from a 64-bit integer."}},
	{Op: OpIncrBy, Version: version.V1, Name: "incrby", Arity: 3, Flags: FlagsGrow | FlagFast, Keys: OneKey, exec: call.addBy,
		check: operand(parseNumber), Event: EventIncrBy,
		Doc: Doc{"string", "1.0.0", "key n", "Adds n to a 64-bit integer."}},
	{Op: OpDecrBy, Version: version.V1, Name: "decrby", Arity: 3, Flags: FlagsGrow | FlagFast, Keys: OneKey, exec: call.addBy,
		check: operand(parseDecrement), Event: EventIncrBy,
		Doc: Doc{"string", "1.0.0", "key n", "Subtracts n from a 64-bit integer."}},
	{Op: OpIncrByFloat, Version: version.V1, Name: "incrbyfloat", Arity: 3, Flags: FlagsGrow | FlagFast, Keys: OneKey, exec: call.addFloat,
		check: operand(ParseFloat), Event: EventIncrByFloat,
		Doc: Doc{"string", "2.6.0", "key x", "Adds x to a decimal number."}},
	{Op: OpMGet, Version: version.V1, Name: "mget", Arity: -2, Flags: FlagReadOnly | FlagFast | FlagValuePerKey, Keys: AllKeys, exec: read(call.mget),
		merge: mergeValues,
		Doc:   Doc{"string", "1.0.0", "key [key ...]", "Reads several values."}},
	{Op: OpMSet, Version: version.V1, Name: "mset", Arity: -3, Flags: FlagsGrow, Keys: keyPairs, exec: call.mset,
		Doc: Doc{"string", "1.0.1", "key value [key value ...]", "Stores several values atomically."}},
	{Op: OpDel, Version: version.V1, Name: "del", Arity: -2, Flags: FlagWrite, Keys: AllKeys, exec: call.del,
		merge: mergeSum,
		Doc:   Doc{"generic", "1.0.0", "key [key ...]", "Removes keys and counts those that existed."}},
	{Op: OpUnlink, Version: version.V1, Name: "unlink", Arity: -2, Flags: FlagWrite | FlagFast, Keys: AllKeys, exec: call.del,
		merge: mergeSum,
		Doc:   Doc{"generic", "4.0.0", "key [key ...]", "The same as DEL."}},
	{Op: OpExists, Version: version.V1, Name: "exists", Arity: -2, Flags: FlagReadOnly | FlagFast, Keys: AllKeys, exec: read(call.exists),
		merge: mergeSum,
		Doc:   Doc{"generic", "1.0.0", "key [key ...]", "Counts the named keys that exist."}},
	{Op: OpExpire, Version: version.V1, Name: "expire", Arity: -3, Flags: FlagWrite | FlagFast, Keys: OneKey, exec: call.expire,
		check: parses(parseExpireOptions), Weight: WeighRewrite, Event: EventExpire,
		Doc: Doc{"generic", "1.0.0", "key s [NX | XX] [GT | LT]", "Makes a key expire in so many seconds."}},
	{Op: OpPExpire, Version: version.V1, Name: "pexpire", Arity: -3, Flags: FlagWrite | FlagFast, Keys: OneKey, exec: call.expire,
		check: parses(parseExpireOptions), Weight: WeighRewrite, Event: EventExpire,
		Doc: Doc{"generic", "2.6.0", "key ms [NX | XX] [GT | LT]", "Makes a key expire in so many milliseconds."}},
	{Op: OpExpireAt, Version: version.V1, Name: "expireat", Arity: -3, Flags: FlagWrite | FlagFast, Keys: OneKey, exec: call.expire,
		check: parses(parseExpireOptions), Weight: WeighRewrite, Event: EventExpire,
		Doc: Doc{"generic", "1.2.0", "key unix-s [NX | XX] [GT | LT]", "Makes a key expire at a Unix time in seconds."}},
	{Op: OpPExpireAt, Version: version.V1, Name: "pexpireat", Arity: -3, Flags: FlagWrite | FlagFast, Keys: OneKey, exec: call.expire,
		check: parses(parseExpireOptions), Weight: WeighRewrite, Event: EventExpire,
		Doc: Doc{"generic", "2.6.0", "key unix-ms [NX | XX] [GT | LT]", "Makes a key expire at a Unix time in milliseconds."}},
	{Op: OpTTL, Version: version.V1, Name: "ttl", Arity: 2, Flags: FlagReadOnly | FlagFast, Keys: OneKey, exec: read(call.ttl),
		Doc: Doc{"generic", "1.0.0", "key", "Tells the seconds that a key has left: -1 without an expiry, -2 if it is missing."}},
	{Op: OpPTTL, Version: version.V1, Name: "pttl", Arity: 2, Flags: FlagReadOnly | FlagFast, Keys: OneKey, exec: read(call.ttl),
		Doc: Doc{"generic", "2.6.0", "key", "Like TTL, in milliseconds."}},
	{Op: OpExpireTime, Version: version.V1, Name: "expiretime", Arity: 2, Flags: FlagReadOnly | FlagFast, Keys: OneKey, exec: read(call.ttl),
		Doc: Doc{"generic", "7.0.0", "key", "Tells when a key expires, in Unix seconds."}},
	{Op: OpPExpireTime, Version: version.V1, Name: "pexpiretime", Arity: 2, Flags: FlagReadOnly | FlagFast, Keys: OneKey, exec: read(call.ttl),
		Doc: Doc{"generic", "7.0.0", "key", "Like EXPIRETIME, in milliseconds."}},
	{Op: OpPersist, Version: version.V1, Name: "persist", Arity: 2, Flags: FlagWrite | FlagFast, Keys: OneKey, exec: call.persist,
		Weight: WeighRewrite, Event: EventPersist,
		Doc: Doc{"generic", "2.2.0", "key", "Keeps a key from expiring."}},
	{Op: OpType, Version: version.V1, Name: "type", Arity: 2, Flags: FlagReadOnly | FlagFast, Keys: OneKey, exec: read(call.typeOf),
		Doc: Doc{"generic", "1.0.0", "key", "Names the type of a key, or answers none if it is missing."}},
	{Op: OpSubstr, Version: version.V2, Name: "substr", Arity: 4, Flags: FlagReadOnly, Keys: OneKey, exec: read(call.getRange),
		check: parses(parseRange),
		Doc:   Doc{"string", "1.0.0", "key start end", "The same as GETRANGE."}},
	{Op: OpTouch, Version: version.V2, Name: "touch", Arity: -2, Flags: FlagReadOnly | FlagFast, Keys: AllKeys, exec: read(call.exists),
		merge: mergeSum,
		Doc:   Doc{"generic", "3.2.1", "key [key ...]", "Like EXISTS, and in a cache it counts as a use."}},
	{Op: OpGetBit, Version: version.V2, Name: "getbit", Arity: 3, Flags: FlagReadOnly | FlagFast, Keys: OneKey, exec: read(call.getBit),
		Doc: Doc{"bitmap", "2.2.0", "key offset", "Reads one bit. Those beyond the value are 0."}},
	{Op: OpSetBit, Version: version.V2, Name: "setbit", Arity: 4, Flags: FlagsGrow, Keys: OneKey, exec: call.setBit,
		check: withinLatest(parseSetBit), Weight: WeighRewrite, Event: EventSetBit,
		Doc: Doc{"bitmap", "2.2.0", "key offset bit", "Writes one bit, padding with zeros, and answers with the old one."}},
	{Op: OpBitCount, Version: version.V2, Name: "bitcount", Arity: -2, Flags: FlagReadOnly, Keys: OneKey, exec: read(call.bitCount),
		Doc: Doc{"bitmap", "2.6.0", "key [start end [BYTE | BIT]]", "Counts the 1 bits in a value or a range of it."}},
	{Op: OpBitPos, Version: version.V2, Name: "bitpos", Arity: -3, Flags: FlagReadOnly, Keys: OneKey, exec: read(call.bitPos),
		Doc: Doc{"bitmap", "2.8.7", "key bit [start [end [BYTE | BIT]]]", "Tells the offset of the first 0 or 1 in a value or a range of it."}},
	{Op: OpMSetNX, Version: version.V2, Name: "msetnx", Arity: -3, Flags: FlagsGrow, Keys: keyPairs, exec: call.msetNX,
		Doc: Doc{"string", "1.0.1", "key value [key value ...]", "Like MSET, if none of the keys exists."}},
	{Op: OpDelEx, Version: version.V4, Name: "delex", Arity: -2, Flags: FlagWrite | FlagFast, Keys: OneKey, exec: call.delEx,
		check: parses(parseDelEx),
		Doc:   Doc{"string", "8.4.0", "key [IFEQ value | IFNE value]", "Removes a key if it has that value, or if it has another."}},
	{Op: OpDelIfEq, Version: version.V4, Name: "delifeq", Arity: 3, Flags: FlagWrite | FlagFast, Keys: OneKey, exec: call.delIfEq,
		Doc: Doc{"string", "9.0.0", "key value", "Valkey's form of DELEX with IFEQ."}},
	{Op: OpMSetEx, Version: version.V4, Name: "msetex", Arity: -4, Flags: FlagsGrow, FindKeys: msetExKeys, exec: call.msetEx,
		check: parses(parseMSetEx), Event: EventSet,
		Doc: Doc{"string", "8.4.0", "numkeys key value [key value ...] [NX | XX] [EX s | PX ms | EXAT unix-s | PXAT unix-ms | KEEPTTL]",
			"Like MSET, with an expiry. NX or XX must hold for every key."}},
}
