package kv

import "bytes"

// genericCommands take keys of any type.
var genericCommands = []Spec{
	{Name: "msetnx", Arity: -3, Flags: grows, Keys: keyPairs, exec: call.msetNX,
		Doc: Doc{"string", "1.0.1", "key value [key value ...]", "Like MSET, if none of the keys exists."}},
	{Name: "rename", Arity: 3, Flags: FlagWrite | FlagWakes, Keys: twoKeys, run: (*stage).rename, weight: copies,
		Doc: Doc{"generic", "1.0.0", "key newkey", "Gives a key another name, replacing what had it."}},
	{Name: "renamenx", Arity: 3, Flags: FlagWrite | FlagFast | FlagWakes, Keys: twoKeys, run: (*stage).renameNX, weight: copies,
		Doc: Doc{"generic", "1.0.0", "key newkey", "Like RENAME, if the new name is free."}},
	{Name: "copy", Arity: -3, Flags: grows | FlagWakes, Keys: twoKeys, run: (*stage).copyKey, weight: copies,
		otherDB: func(s *stage) uint8 { db, _ := s.copyOptions(); return db },
		Doc:     Doc{"generic", "6.2.0", "source destination [DB n] [REPLACE]", "Duplicates a key with its expiry."}},
	{Name: "move", Arity: 3, Flags: FlagWrite | FlagFast | FlagWakes, Keys: oneKey, run: (*stage).moveKey, weight: copies,
		otherDB: func(s *stage) uint8 { return s.database(s.args[1]) },
		Doc:     Doc{"generic", "1.0.0", "key db", "Transfers a key to a database that lacks it."}},
}

const textSameKey = "ERR source and destination objects are the same"

func (x call) msetNX() (Reply, []Write) {
	for i := 0; i < len(x.args); i += 2 {
		if _, found := x.lookup(x.args[i]); found {
			return IntReply(0), nil
		}
	}
	_, writes := x.mset()
	return IntReply(1), writes
}

func (s *stage) rename() Reply {
	from, to := s.openAny(s.db, s.args[0]), s.openAny(s.db, s.args[1])
	if !from.exists() {
		return s.fail(textNoKey)
	}
	if from != to {
		to.copyFrom(from)
		from.clear()
	}
	return replyOK
}

func (s *stage) renameNX() Reply {
	if s.openAny(s.db, s.args[0]).exists() && s.openAny(s.db, s.args[1]).exists() {
		return IntReply(0)
	}
	s.rename()
	return IntReply(1)
}

func (s *stage) database(arg []byte) uint8 {
	n := s.int(arg)
	if n != int64(int32(n)) {
		s.fail("ERR value is out of range, value must between -2147483648 and 2147483647")
	} else if n < 0 || n >= Databases {
		s.fail("ERR DB index is out of range")
	}
	return uint8(n)
}

func (s *stage) copyOptions() (db uint8, replace bool) {
	db = s.db
	for i := 2; i < len(s.args); i++ {
		switch {
		case is(s.args[i], "REPLACE"):
			replace = true
		case is(s.args[i], "DB") && i+1 < len(s.args):
			i++
			db = s.database(s.args[i])
		default:
			s.fail(textSyntax)
		}
	}
	return db, replace
}

// copyTo copies the first key and says whether it did.
func (s *stage) copyTo(db uint8, key []byte, replace bool) bool {
	if db == s.db && bytes.Equal(key, s.args[0]) {
		s.fail(textSameKey)
	}
	from, to := s.openAny(s.db, s.args[0]), s.openAny(db, key)
	if !from.exists() || to.exists() && !replace {
		return false
	}
	to.copyFrom(from)
	return true
}

func (s *stage) copyKey() Reply {
	db, replace := s.copyOptions()
	return flagReply(s.copyTo(db, s.args[1], replace))
}

func (s *stage) moveKey() Reply {
	moved := s.copyTo(s.database(s.args[1]), s.args[0], false)
	if moved {
		s.openAny(s.db, s.args[0]).clear()
	}
	return flagReply(moved)
}
