package kv

import "shardkv/internal/version"

// Op is the number of a command on the wire and in the log: it never changes
// its meaning, new commands are added at the end.
type Op uint8

// The commands. Zero is no command.
const (
	OpGet Op = iota + 1
	OpSet
	OpSetEx
	OpPSetEx
	OpSetNX
	OpGetSet
	OpGetEx
	OpGetDel
	OpAppend
	OpStrLen
	OpGetRange
	OpSetRange
	OpIncr
	OpDecr
	OpIncrBy
	OpDecrBy
	OpIncrByFloat
	OpMGet
	OpMSet
	OpDel
	OpUnlink
	OpExists
	OpExpire
	OpPExpire
	OpExpireAt
	OpPExpireAt
	OpTTL
	OpPTTL
	OpExpireTime
	OpPExpireTime
	OpPersist
	OpType
	OpSubstr
	OpTouch
	OpGetBit
	OpSetBit
	OpBitCount
	OpBitPos
	OpMSetNX
)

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
var table = [...]Spec{
	OpGet: {Name: "get", Arity: 2, Flags: FlagReadOnly | FlagFast, Keys: OneKey, Version: version.V1, exec: read(call.get),
		Doc: Doc{"string", "1.0.0", "key", "Reads a value, or nil if the key is missing."}},
	OpSet: {Name: "set", Arity: -3, Flags: FlagsGrow, Keys: OneKey, Version: version.V1, exec: call.set,
		value: 1, check: parses(parseSet), Alone: setGets,
		Doc: Doc{"string", "1.0.0", "key value [NX | XX] [GET] [EX s | PX ms | EXAT unix-s | PXAT unix-ms | KEEPTTL]", "Stores a value."}},
	OpSetEx: {Name: "setex", Arity: 4, Flags: FlagsGrow, Keys: OneKey, Version: version.V1, exec: call.setEx,
		value: 2, check: parses(parseExpire),
		Doc: Doc{"string", "2.0.0", "key s value", "Stores a value for so many seconds."}},
	OpPSetEx: {Name: "psetex", Arity: 4, Flags: FlagsGrow, Keys: OneKey, Version: version.V1, exec: call.setEx,
		value: 2, check: parses(parseExpire),
		Doc: Doc{"string", "2.6.0", "key ms value", "Stores a value for so many milliseconds."}},
	OpSetNX: {Name: "setnx", Arity: 3, Flags: FlagsGrow | FlagFast, Keys: OneKey, Version: version.V1, exec: call.setNX,
		value: 1,
		Doc:   Doc{"string", "1.0.0", "key value", "Stores a value if the key is missing."}},
	OpGetSet: {Name: "getset", Arity: 3, Flags: FlagsGrow | FlagFast, Keys: OneKey, Version: version.V1, exec: call.getSet,
		value: 1, Alone: Command.IsWrite,
		Doc: Doc{"string", "1.0.0", "key value", "Stores a value and answers with the one it replaced."}},
	OpGetEx: {Name: "getex", Arity: -2, Flags: FlagWrite | FlagFast, Keys: OneKey, Version: version.V1, exec: call.getEx,
		check: checkGetEx, Reads: keyOnly, Alone: Command.IsWrite, Weight: WeighRewrite,
		Doc: Doc{"string", "6.2.0", "key [EX s | PX ms | EXAT unix-s | PXAT unix-ms | PERSIST]", "Reads a value and changes its expiry."}},
	OpGetDel: {Name: "getdel", Arity: 2, Flags: FlagWrite | FlagFast, Keys: OneKey, Version: version.V1, exec: call.getDel,
		Alone: Command.IsWrite,
		Doc:   Doc{"string", "6.2.0", "key", "Reads a value and removes its key."}},
	OpAppend: {Name: "append", Arity: 3, Flags: FlagsGrow | FlagFast, Keys: OneKey, Version: version.V1, exec: call.append,
		value: 1, Weight: WeighRewrite,
		Doc: Doc{"string", "2.0.0", "key value", "Adds bytes at the end of a value and answers with the new length."}},
	OpStrLen: {Name: "strlen", Arity: 2, Flags: FlagReadOnly | FlagFast, Keys: OneKey, Version: version.V1, exec: read(call.strLen),
		Doc: Doc{"string", "2.2.0", "key", "Counts the bytes of a value."}},
	OpGetRange: {Name: "getrange", Arity: 4, Flags: FlagReadOnly, Keys: OneKey, Version: version.V1, exec: read(call.getRange),
		check: parses(parseRange),
		Doc:   Doc{"string", "2.4.0", "key start end", "Reads the bytes from start to end, both included."}},
	OpSetRange: {Name: "setrange", Arity: 4, Flags: FlagsGrow, Keys: OneKey, Version: version.V1, exec: call.setRange,
		value: 2, check: parses(parseOffset), Weight: padsTo(1),
		Doc: Doc{"string", "2.2.0", "key offset value", "Writes bytes at an offset, padding with zeros."}},
	OpIncr: {Name: "incr", Arity: 2, Flags: FlagsGrow | FlagFast, Keys: OneKey, Version: version.V1, exec: call.incr,
		Doc: Doc{"string", "1.0.0", "key", "Adds 1 to a 64-bit integer."}},
	OpDecr: {Name: "decr", Arity: 2, Flags: FlagsGrow | FlagFast, Keys: OneKey, Version: version.V1, exec: call.decr,
		Doc: Doc{"string", "1.0.0", "key", "Subtracts 1 from a 64-bit integer."}},
	OpIncrBy: {Name: "incrby", Arity: 3, Flags: FlagsGrow | FlagFast, Keys: OneKey, Version: version.V1, exec: call.addBy,
		check: operand(parseNumber),
		Doc:   Doc{"string", "1.0.0", "key n", "Adds n to a 64-bit integer."}},
	OpDecrBy: {Name: "decrby", Arity: 3, Flags: FlagsGrow | FlagFast, Keys: OneKey, Version: version.V1, exec: call.addBy,
		check: operand(parseDecrement),
		Doc:   Doc{"string", "1.0.0", "key n", "Subtracts n from a 64-bit integer."}},
	OpIncrByFloat: {Name: "incrbyfloat", Arity: 3, Flags: FlagsGrow | FlagFast, Keys: OneKey, Version: version.V1, exec: call.addFloat,
		check: operand(ParseFloat),
		Doc:   Doc{"string", "2.6.0", "key x", "Adds x to a decimal number."}},
	OpMGet: {Name: "mget", Arity: -2, Flags: FlagReadOnly | FlagFast | FlagValuePerKey, Keys: AllKeys, Version: version.V1, exec: read(call.mget),
		merge: mergeValues,
		Doc:   Doc{"string", "1.0.0", "key [key ...]", "Reads several values."}},
	OpMSet: {Name: "mset", Arity: -3, Flags: FlagsGrow, Keys: keyPairs, Version: version.V1, exec: call.mset,
		Doc: Doc{"string", "1.0.1", "key value [key value ...]", "Stores several values atomically."}},
	OpDel: {Name: "del", Arity: -2, Flags: FlagWrite, Keys: AllKeys, Version: version.V1, exec: call.del,
		merge: mergeSum,
		Doc:   Doc{"generic", "1.0.0", "key [key ...]", "Removes keys and counts those that existed."}},
	OpUnlink: {Name: "unlink", Arity: -2, Flags: FlagWrite | FlagFast, Keys: AllKeys, Version: version.V1, exec: call.del,
		merge: mergeSum,
		Doc:   Doc{"generic", "4.0.0", "key [key ...]", "The same as DEL."}},
	OpExists: {Name: "exists", Arity: -2, Flags: FlagReadOnly | FlagFast, Keys: AllKeys, Version: version.V1, exec: read(call.exists),
		merge: mergeSum,
		Doc:   Doc{"generic", "1.0.0", "key [key ...]", "Counts the named keys that exist."}},
	OpExpire: {Name: "expire", Arity: -3, Flags: FlagWrite | FlagFast, Keys: OneKey, Version: version.V1, exec: call.expire,
		check: parses(parseExpireOptions), Weight: WeighRewrite,
		Doc: Doc{"generic", "1.0.0", "key s [NX | XX] [GT | LT]", "Makes a key expire in so many seconds."}},
	OpPExpire: {Name: "pexpire", Arity: -3, Flags: FlagWrite | FlagFast, Keys: OneKey, Version: version.V1, exec: call.expire,
		check: parses(parseExpireOptions), Weight: WeighRewrite,
		Doc: Doc{"generic", "2.6.0", "key ms [NX | XX] [GT | LT]", "Makes a key expire in so many milliseconds."}},
	OpExpireAt: {Name: "expireat", Arity: -3, Flags: FlagWrite | FlagFast, Keys: OneKey, Version: version.V1, exec: call.expire,
		check: parses(parseExpireOptions), Weight: WeighRewrite,
		Doc: Doc{"generic", "1.2.0", "key unix-s [NX | XX] [GT | LT]", "Makes a key expire at a Unix time in seconds."}},
	OpPExpireAt: {Name: "pexpireat", Arity: -3, Flags: FlagWrite | FlagFast, Keys: OneKey, Version: version.V1, exec: call.expire,
		check: parses(parseExpireOptions), Weight: WeighRewrite,
		Doc: Doc{"generic", "2.6.0", "key unix-ms [NX | XX] [GT | LT]", "Makes a key expire at a Unix time in milliseconds."}},
	OpTTL: {Name: "ttl", Arity: 2, Flags: FlagReadOnly | FlagFast, Keys: OneKey, Version: version.V1, exec: read(call.ttl),
		Doc: Doc{"generic", "1.0.0", "key", "Tells the seconds that a key has left: -1 without an expiry, -2 if it is missing."}},
	OpPTTL: {Name: "pttl", Arity: 2, Flags: FlagReadOnly | FlagFast, Keys: OneKey, Version: version.V1, exec: read(call.ttl),
		Doc: Doc{"generic", "2.6.0", "key", "Like TTL, in milliseconds."}},
	OpExpireTime: {Name: "expiretime", Arity: 2, Flags: FlagReadOnly | FlagFast, Keys: OneKey, Version: version.V1, exec: read(call.ttl),
		Doc: Doc{"generic", "7.0.0", "key", "Tells when a key expires, in Unix seconds."}},
	OpPExpireTime: {Name: "pexpiretime", Arity: 2, Flags: FlagReadOnly | FlagFast, Keys: OneKey, Version: version.V1, exec: read(call.ttl),
		Doc: Doc{"generic", "7.0.0", "key", "Like EXPIRETIME, in milliseconds."}},
	OpPersist: {Name: "persist", Arity: 2, Flags: FlagWrite | FlagFast, Keys: OneKey, Version: version.V1, exec: call.persist,
		Weight: WeighRewrite,
		Doc:    Doc{"generic", "2.2.0", "key", "Keeps a key from expiring."}},
	OpType: {Name: "type", Arity: 2, Flags: FlagReadOnly | FlagFast, Keys: OneKey, Version: version.V1, exec: read(call.typeOf),
		Doc: Doc{"generic", "1.0.0", "key", "Names the type of a key, or answers none if it is missing."}},
	OpSubstr: {Name: "substr", Arity: 4, Flags: FlagReadOnly, Keys: OneKey, Version: version.V2, exec: read(call.getRange),
		check: parses(parseRange),
		Doc:   Doc{"string", "1.0.0", "key start end", "The same as GETRANGE."}},
	OpTouch: {Name: "touch", Arity: -2, Flags: FlagReadOnly | FlagFast, Keys: AllKeys, Version: version.V2, exec: read(call.exists),
		merge: mergeSum,
		Doc:   Doc{"generic", "3.2.1", "key [key ...]", "The same as EXISTS, since no access times are kept."}},
	OpGetBit: {Name: "getbit", Arity: 3, Flags: FlagReadOnly | FlagFast, Keys: OneKey, Version: version.V2, exec: read(call.getBit),
		Doc: Doc{"bitmap", "2.2.0", "key offset", "Reads one bit. Those beyond the value are 0."}},
	OpSetBit: {Name: "setbit", Arity: 4, Flags: FlagsGrow, Keys: OneKey, Version: version.V2, exec: call.setBit,
		check: parses(parseSetBit), Weight: padsTo(8),
		Doc: Doc{"bitmap", "2.2.0", "key offset bit", "Writes one bit, padding with zeros, and answers with the old one."}},
	OpBitCount: {Name: "bitcount", Arity: -2, Flags: FlagReadOnly, Keys: OneKey, Version: version.V2, exec: read(call.bitCount),
		Doc: Doc{"bitmap", "2.6.0", "key [start end [BYTE | BIT]]", "Counts the 1 bits in a value or a range of it."}},
	OpBitPos: {Name: "bitpos", Arity: -3, Flags: FlagReadOnly, Keys: OneKey, Version: version.V2, exec: read(call.bitPos),
		Doc: Doc{"bitmap", "2.8.7", "key bit [start [end [BYTE | BIT]]]", "Tells the offset of the first 0 or 1 in a value or a range of it."}},
	OpMSetNX: {Name: "msetnx", Arity: -3, Flags: FlagsGrow, Keys: keyPairs, Version: version.V2, exec: call.msetNX,
		Doc: Doc{"string", "1.0.1", "key value [key value ...]", "Like MSET, if none of the keys exists."}},
}
