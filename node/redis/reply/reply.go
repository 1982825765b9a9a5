// Package reply builds the replies of the commands that a node answers itself.
package reply

import (
	"fmt"
	"strings"

	"shardkv/internal/kv"
)

// Quoted is how many bytes of a client's word an error repeats.
const Quoted = 128

// Common replies, as Redis 7 words them. Their bytes must not be changed.
var (
	OK     = kv.StatusReply("OK")
	Syntax = kv.ErrorReply("ERR syntax error")
	NotInt = kv.ErrorReply("ERR value is not an integer or out of range")
)

// Text returns a bulk string.
func Text(s string) kv.Reply { return kv.BulkReply([]byte(s)) }

// Verbatim returns text for people.
func Verbatim(s string) kv.Reply { return kv.Reply{Kind: kv.Verbatim, Data: []byte(s)} }

// Int returns an integer.
func Int[N ~int | ~int64 | ~uint16](n N) kv.Reply { return kv.IntReply(int64(n)) }

// Map returns a map of alternating keys and values.
func Map(items ...kv.Reply) kv.Reply { return kv.Reply{Kind: kv.Map, Items: items} }

// Set returns a set.
func Set(items ...kv.Reply) kv.Reply { return kv.Reply{Kind: kv.SetOf, Items: items} }

// Each returns a reply for each value.
func Each[T any](values []T, one func(T) kv.Reply) []kv.Reply {
	items := make([]kv.Reply, len(values))
	for i, v := range values {
		items[i] = one(v)
	}
	return items
}

// List returns an array with a reply for each value.
func List[T any](values []T, one func(T) kv.Reply) kv.Reply { return kv.ArrayOf(Each(values, one)...) }

// Errorf returns an error, whose format begins with its code.
func Errorf(format string, args ...any) kv.Reply { return kv.ErrorReply(fmt.Sprintf(format, args...)) }

// Error returns the text of err, with ERR before it unless it begins with a code in capitals.
func Error(err error) kv.Reply {
	text := err.Error()
	if code, _, _ := strings.Cut(text, " "); code == "" || strings.Trim(code, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != "" {
		text = "ERR " + text
	}
	return kv.ErrorReply(text)
}

// BadSubcommand refuses a subcommand that has more arguments than its arity can express.
func BadSubcommand(args [][]byte) kv.Reply {
	return Errorf("ERR unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.", args[1], strings.ToUpper(string(args[0])))
}
