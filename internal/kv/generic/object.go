package generic

import (
	"fmt"
	"strings"

	"shardkv/internal/kv"
)

var objectArity = map[string]int{"encoding": 3, "refcount": 3, "idletime": 3, "freq": 3, "help": 2}

// encodings are Redis's names for the form that holds a key of any size. A type has one form
// here, so no key is ever converted.
var encodings = map[kv.Type]string{
	kv.String: "raw", kv.Paged: "raw", kv.Hash: "hashtable", kv.List: "quicklist", kv.Set: "hashtable", kv.ZSet: "skiplist", kv.Stream: "stream",
}

func object(s *kv.Stage) kv.Reply {
	name := strings.ToLower(string(s.Args[0]))
	switch sub := (kv.Spec{Name: "object|" + name, Arity: objectArity[name]}); {
	case sub.Arity == 0:
		return s.Fail(kv.OneLine(fmt.Sprintf("ERR unknown subcommand '%.*s'. Try OBJECT HELP.", kv.MaxQuoted, s.Args[0])))
	case !sub.Takes(1 + len(s.Args)):
		return s.Fail(kv.ArityText(&sub))
	case name == "help":
		return kv.ArrayOf(kv.StatusReply("OBJECT "+s.Spec().Doc.Syntax), kv.StatusReply(s.Spec().Doc.Summary))
	}
	switch c := s.OpenAny(s.DB, s.Args[1]); {
	case !c.Exists():
		return kv.Reply{}
	case name == "encoding":
		return kv.BulkReply([]byte(encodings[c.Type]))
	case name == "refcount":
		return kv.IntReply(1)
	}
	return s.Fail("ERR the times and counts of accesses to keys are not tracked; shardkv hotkeys lists the busiest keys")
}
