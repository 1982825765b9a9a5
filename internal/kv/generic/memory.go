package generic

import (
	"fmt"

	"shardkv/internal/kv"
)

// memory is MEMORY USAGE. A collection's header has its size, so nothing is sampled.
func memory(s *kv.Stage) kv.Reply {
	if !kv.IsWord(s.Args[0], "USAGE") {
		return s.Fail(kv.OneLine(fmt.Sprintf("ERR unknown subcommand '%.*s'. Only MEMORY USAGE is supported.", kv.MaxQuoted, s.Args[0])))
	}
	if len(s.Args) < 2 {
		return s.Fail(kv.ArityText(&kv.Spec{Name: "memory|usage"}))
	}
	for options := s.Args[2:]; len(options) > 0; options = options[2:] {
		if len(options) < 2 || !kv.IsWord(options[0], "SAMPLES") || s.Int(options[1]) < 0 {
			return s.Fail(kv.TextSyntax)
		}
	}
	c := s.OpenAny(s.DB, s.Args[1])
	if !c.Exists() {
		return kv.Reply{}
	}
	return kv.IntReply(int64(len(c.Key)+c.Value.Size()) + c.Bytes)
}
