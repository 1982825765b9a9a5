// Package generic implements the staged commands that belong to no type of collection.
package generic

import (
	"bytes"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/kv/dict"
	"shardkv/internal/version"
)

// Commands belong to no type of collection.
var Commands = []kv.Spec{
	{Op: 50, Version: version.V2, Name: "rename", Arity: 3, Flags: kv.FlagWrite | kv.FlagWakes, Keys: kv.TwoKeys, Run: rename, Weight: kv.WeighCopy,
		Doc: kv.Doc{Group: "generic", Since: "1.0.0", Syntax: "key newkey", Summary: "Gives a key another name, replacing what had it."}},
	{Op: 51, Version: version.V2, Name: "renamenx", Arity: 3, Flags: kv.FlagWrite | kv.FlagFast | kv.FlagWakes, Keys: kv.TwoKeys,
		Run: renameNX, Weight: kv.WeighCopy,
		Doc: kv.Doc{Group: "generic", Since: "1.0.0", Syntax: "key newkey", Summary: "Like RENAME, if the new name is free."}},
	{Op: 52, Version: version.V2, Name: "copy", Arity: -3, Flags: kv.FlagsGrow | kv.FlagWakes | kv.FlagKeepsSource, Keys: kv.TwoKeys, Run: copyKey, Weight: kv.WeighCopy,
		Translate: lastDatabaseOnly, OtherDB: copyTarget, NewOption: highDatabaseOption, Event: kv.EventCopyTo,
		Doc: kv.Doc{Group: "generic", Since: "6.2.0", Syntax: "source destination [DB n] [REPLACE]", Summary: "Duplicates a key with its expiry."}},
	{Op: 53, Version: version.V2, Name: "move", Arity: 3, Flags: kv.FlagWrite | kv.FlagFast | kv.FlagWakes, Keys: kv.OneKey,
		Run: moveKey, Weight: kv.WeighCopy,
		OtherDB: moveTarget, NewOption: highDatabaseOption,
		Doc: kv.Doc{Group: "generic", Since: "1.0.0", Syntax: "key db", Summary: "Transfers a key to a database that lacks it."}},
	{Op: opSort, Version: version.V2, Name: "sort", Arity: -2, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.OneKey, FindKeys: sortKeys,
		Run: sort, Reads: sortOnlyReads, Weight: kv.WeighCopy, Event: kv.EventSortStore,
		Doc: kv.Doc{Group: "generic", Since: "1.0.0", Syntax: "key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA] [STORE destination]", Summary: "Sorts a list, set or sorted set, by its elements or by the keys that they name."}},
	{Op: opSortRO, Version: version.V2, Name: "sort_ro", Arity: -2, Flags: kv.FlagReadOnly, Keys: kv.OneKey, FindKeys: sortKeys, Run: sort,
		Doc: kv.Doc{Group: "generic", Since: "7.0.0", Syntax: "key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA]", Summary: "Like SORT, without STORE."}},
	{Op: 56, Version: version.V2, Name: "bitfield", Arity: -2, Flags: kv.FlagsGrow, Keys: kv.OneKey,
		Run: bitfield, Alone: manyFields, Weight: kv.WeighRewrite,
		Doc: kv.Doc{Group: "bitmap", Since: "3.2.0", Syntax: "key [GET type offset | SET type offset n | INCRBY type offset n | OVERFLOW WRAP | SAT | FAIL ...]", Summary: "Reads and changes integers inside a value."}},
	{Op: 57, Version: version.V2, Name: "bitfield_ro", Arity: -2, Flags: kv.FlagsFastRead, Keys: kv.OneKey, Run: bitfield,
		Doc: kv.Doc{Group: "bitmap", Since: "6.0.0", Syntax: "key [GET type offset ...]", Summary: "Like BITFIELD, with GET only."}},
	{Op: 58, Version: version.V2, Name: "bitop", Arity: -4, Flags: kv.FlagsGrow, Keys: kv.KeyRange{First: 2, Last: -1, Step: 1},
		Run: bitop, Weight: kv.WeighCopy, Event: kv.EventSet,
		Doc: kv.Doc{Group: "bitmap", Since: "2.6.0", Syntax: "AND | OR | XOR | NOT destination key [key ...]", Summary: "Combines values bit by bit and stores the result."}},
	{Op: 59, Version: version.V2, Name: "memory", Arity: -2, Subcommands: map[string]int{"usage": -3}, Flags: kv.FlagReadOnly, Keys: kv.KeyRange{First: 2, Last: 2, Step: 1},
		Run: memory,
		Doc: kv.Doc{Group: "server", Since: "4.0.0", Syntax: "USAGE key [SAMPLES n]", Summary: "Estimates the bytes that one replica stores for a key."}},
	{Op: 238, Version: version.V3, Name: "lcs", Arity: -3, Flags: kv.FlagReadOnly, Keys: kv.TwoKeys, Run: lcs,
		Doc: kv.Doc{Group: "string", Since: "7.0.0", Syntax: "key key [LEN | IDX] [MINMATCHLEN n] [WITHMATCHLEN]", Summary: "Finds the longest common subsequence of two values."}},
	{Op: 239, Version: version.V3, Name: "object", Arity: -2, Subcommands: objectArity, Flags: kv.FlagReadOnly, Keys: kv.KeyRange{First: 2, Last: 2, Step: 1},
		Run: object,
		Doc: kv.Doc{Group: "generic", Since: "2.2.3", Syntax: "ENCODING | REFCOUNT | IDLETIME | FREQ key",
			Summary: "Names Redis's general encoding of the key's type, or counts 1 reference. IDLETIME and FREQ get an error, since keys store no time or count of accesses."}},
}

const (
	opSort   kv.Op = 54
	opSortRO kv.Op = 55
)

const textSameKey = "ERR source and destination objects are the same"

// copyValue copies the command's first key. In a transaction the copy may go to a group whose
// log time lags, where expired fields would show again.
func copyValue(to, from *kv.Collection) {
	to.CopyFrom(from)
	if !to.Stage.InLog() {
		dict.DropExpired(to)
	}
}

func rename(s *kv.Stage) kv.Reply {
	from, to := s.OpenAny(s.DB, s.Args[0]), s.OpenAny(s.DB, s.Args[1])
	if !from.Exists() {
		return s.Fail(kv.TextNoKey)
	}
	if from != to {
		copyValue(to, from)
		from.Clear()
		from.Notify(kv.EventRenameFrom)
		to.Notify(kv.EventRenameTo)
	}
	return kv.ReplyOK
}

func renameNX(s *kv.Stage) kv.Reply {
	if s.OpenAny(s.DB, s.Args[0]).Exists() && s.OpenAny(s.DB, s.Args[1]).Exists() {
		return kv.IntReply(0)
	}
	rename(s)
	return kv.IntReply(1)
}

func database(s *kv.Stage, arg []byte) uint8 {
	n := s.Int(arg)
	if n != int64(int32(n)) {
		s.Fail("ERR value is out of range, value must between -2147483648 and 2147483647")
	} else if n < 0 || n >= kv.Databases {
		s.Fail("ERR DB index is out of range")
	}
	return kv.DBOf(int(n))
}

func copyTarget(s *kv.Stage) uint8 {
	db, _ := copyOptions(s)
	return db
}

func moveTarget(s *kv.Stage) uint8 { return database(s, s.Args[1]) }

// highDatabaseOption is the kv.Spec.NewOption of COPY and MOVE.
func highDatabaseOption(c kv.Command) kv.Option {
	if c.Op.Spec().OtherDB(c.Parser()) <= kv.FunctionDB {
		return kv.Option{}
	}
	return kv.Option{Name: "a database above 15", Since: version.HighDatabases}
}

func copyOptions(s *kv.Stage) (db uint8, replace bool) {
	db = s.DB
	for i := 2; i < len(s.Args); i++ {
		switch {
		case kv.IsWord(s.Args[i], "REPLACE"):
			replace = true
		case kv.IsWord(s.Args[i], "DB") && i+1 < len(s.Args):
			i++
			db = database(s, s.Args[i])
		default:
			s.Fail(kv.TextSyntax)
		}
	}
	return db, replace
}

// lastDatabaseOnly drops the DB options of COPY that a later one overrides. They may name a database
// above 15, for which a replica of release 0.4.0 would refuse the command.
func lastDatabaseOnly(s *kv.Stage) [][]byte {
	copyOptions(s)
	if s.Failed() {
		return nil
	}
	args := slices.Clone(s.Args[:2])
	var last [][]byte
	for i := 2; i < len(s.Args); i++ {
		if kv.IsWord(s.Args[i], "DB") {
			last = s.Args[i : i+2]
			i++
		} else {
			args = append(args, s.Args[i])
		}
	}
	if len(args)+len(last) == len(s.Args) {
		return s.Args
	}
	return append(args, last...)
}

// copyTo copies the first key and says whether it did.
func copyTo(s *kv.Stage, db uint8, key []byte, replace bool) bool {
	if db == s.DB && bytes.Equal(key, s.Args[0]) {
		s.Fail(textSameKey)
	}
	from, to := s.OpenAny(s.DB, s.Args[0]), s.OpenAny(db, key)
	if !from.Exists() || to.Exists() && !replace {
		return false
	}
	copyValue(to, from)
	return true
}

func copyKey(s *kv.Stage) kv.Reply {
	db, replace := copyOptions(s)
	return kv.FlagReply(copyTo(s, db, s.Args[1], replace))
}

func moveKey(s *kv.Stage) kv.Reply {
	db := moveTarget(s)
	moved := copyTo(s, db, s.Args[0], false)
	if moved {
		from := s.OpenAny(s.DB, s.Args[0])
		from.Clear()
		from.Notify(kv.EventMoveFrom)
		s.OpenAny(db, s.Args[0]).Notify(kv.EventMoveTo)
	}
	return kv.FlagReply(moved)
}
