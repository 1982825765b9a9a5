package acl

import (
	"slices"
	"strings"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
)

// Use is what a command does with a key.
type Use uint8

// The uses. As in Redis, a command that reveals no more than a type or a length has neither bit.
const (
	Inspects Use = 0
	Reads    Use = 1
	Writes   Use = 2
	Both         = Reads | Writes
)

// KeyPattern allows some uses of the keys that match.
type KeyPattern struct {
	Glob string
	Uses Use
}

// KeysMatching allows every use of the keys that match. Without patterns it allows all keys.
func KeysMatching(globs ...string) (patterns []KeyPattern) {
	for _, g := range globs {
		patterns = append(patterns, KeyPattern{g, Both})
	}
	return patterns
}

// AllKeys reports whether the user's patterns allow every use of every key.
func (u *User) AllKeys() bool { return u.mayUseAll(Both) }

func (u *User) mayUseAll(use Use) bool {
	return u.Keys == nil || slices.ContainsFunc(u.Keys, func(p KeyPattern) bool { return p.Glob == "*" && p.Uses&use == use })
}

// mayUse follows Redis, where one pattern must allow the whole use.
func (u *User) mayUse(use Use, key []byte) bool {
	return u.Access >= Read && (u.mayUseAll(use) || slices.ContainsFunc(u.Keys, func(p KeyPattern) bool {
		return p.Uses&use == use && glob.Match([]byte(p.Glob), key, false)
	}))
}

// CanRead reports whether the user may see the key's name and value.
func (u *User) CanRead(key []byte) bool { return u.mayUse(Reads, key) }

// CheckKeys returns a *Denial for the first key that the user may not use so.
func (u *User) CheckKeys(use Use, keys ...[]byte) error {
	for _, key := range keys {
		if !u.mayUse(use, key) {
			return u.denial(ReasonKey, key, textKey)
		}
	}
	return nil
}

// specialUses has the uses of the first key and of the others, for the commands that do not simply
// read all their keys or, with kv.FlagWrite, write them all.
var specialUses = func() map[string][2]Use {
	table := map[string][2]Use{}
	add := func(first, others Use, names string) {
		for name := range strings.FieldsSeq(names) {
			table[name] = [2]Use{first, others}
		}
	}
	add(Inspects, Inspects, "exists hexists hlen hstrlen llen memory object scard sismember strlen touch type xlen zcard")
	add(Reads, Reads, "xreadgroup")
	add(Reads, Writes, "copy georadius georadiusbymember sort")
	add(Writes, Reads, "bitop geosearchstore sdiffstore sinterstore sunionstore zdiffstore zinterstore zrangestore zunionstore")
	add(Both, Reads, "pfmerge")
	add(Both, Writes, "blmove brpoplpush lmove rename renamenx rpoplpush smove")
	add(Both, Both, `bitfield blmpop blpop brpop bzmpop bzpopmax bzpopmin decr decrby getdel getex getset hgetdel hgetex
		hincrby hincrbyfloat incr incrby incrbyfloat lmpop lpop move rpop setbit spop zincrby zmpop zpopmax zpopmin`)
	return table
}()

func keyUses(c kv.Command) (first, others Use) {
	name := c.Name()
	uses, special := specialUses[name]
	switch {
	case name == "set" && (hasWord(c.Args[2:], "GET") || c.NewOption().Name != ""), name == "delex" && len(c.Args) > 1:
		return Both, Both // it answers with the old value, or compares that
	case name == "bitfield" && !hasWord(c.Args[1:], "SET") && !hasWord(c.Args[1:], "INCRBY"):
		return Reads, Reads
	case special:
		return uses[0], uses[1]
	case c.Has(kv.FlagWrite):
		return Writes, Writes
	}
	return Reads, Reads
}

func hasWord(args [][]byte, word string) bool {
	return slices.ContainsFunc(args, func(arg []byte) bool { return kv.IsWord(arg, word) })
}

// CheckSortPatterns applies Redis's rule to a stored user: the options of SORT that name other
// keys need the right to read all keys. For a file's user, Check judges each key that they name.
func (u *User) CheckSortPatterns(c kv.Command) error {
	if !u.Stored || u.mayUseAll(Reads) || !strings.HasPrefix(c.Name(), "sort") {
		return nil
	}
	for i := 1; i+1 < len(c.Args); i++ {
		switch word := strings.ToUpper(string(c.Args[i])); {
		case word == "GET", word == "BY" && slices.Contains(c.Args[i+1], '*'):
			return &kv.Refusal{Text: "ERR " + word + " option of SORT denied due to insufficient ACL permissions."}
		case word == "BY", word == "STORE":
			i++
		}
	}
	return nil
}
