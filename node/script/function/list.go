package function

import (
	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/node/script"
)

const engine = "LUA"

func text(s string) kv.Reply { return kv.BulkReply([]byte(s)) }

func mapOf(items ...kv.Reply) kv.Reply { return kv.Reply{Kind: kv.Map, Items: items} }

// List is the reply to FUNCTION LIST. A nil pattern matches all libraries.
func (s *Set) List(pattern []byte, withCode bool) kv.Reply {
	var all []kv.Reply
	for _, l := range s.sorted() {
		if pattern != nil && !glob.Match(pattern, []byte(l.Name), true) {
			continue
		}
		var functions []kv.Reply
		for _, f := range l.Functions {
			functions = append(functions, describe(f))
		}
		fields := []kv.Reply{text("library_name"), text(l.Name), text("engine"), text(engine), text("functions"), kv.ArrayOf(functions...)}
		if withCode {
			fields = append(fields, text("library_code"), text(l.Source))
		}
		all = append(all, mapOf(fields...))
	}
	return kv.ArrayOf(all...)
}

func describe(f script.Function) kv.Reply {
	description, flags := kv.Reply{Kind: kv.Nil}, kv.Reply{Kind: kv.SetOf}
	if f.Description != nil {
		description = text(*f.Description)
	}
	for _, name := range f.Names() {
		flags.Items = append(flags.Items, kv.StatusReply(name))
	}
	return mapOf(text("name"), text(f.Name), text("description"), description, text("flags"), flags)
}

// Stats is the reply to FUNCTION STATS. No function is named as running, since none blocks the node.
func (s *Set) Stats() kv.Reply {
	counts := mapOf(text("libraries_count"), kv.IntReply(int64(len(s.libraries))), text("functions_count"), kv.IntReply(int64(len(s.functions))))
	return mapOf(text("running_script"), kv.Reply{Kind: kv.Nil}, text("engines"), mapOf(text(engine), counts))
}
