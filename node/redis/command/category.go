package command

import (
	"cmp"
	"strings"

	"shardkv/internal/kv"
	"shardkv/node/access/acl"
)

// groupCategories has the category of each group whose name differs from it.
var groupCategories = map[string]string{"generic": "keyspace", "transactions": "transaction", "sorted-set": "sortedset", "sentinel": "connection"}

// ownCategories replaces the category of the group, for the commands that Redis files otherwise.
var ownCategories = map[string]string{
	"command": "connection", "readonly": "connection", "readwrite": "connection", "wait": "connection", "waitaof": "connection",
	"dbsize": "keyspace", "flushall": "keyspace dangerous", "flushdb": "keyspace dangerous", "keys": "keyspace dangerous",
	"restore": "keyspace dangerous", "info": "dangerous", "role": "admin dangerous",
	"sort": "set sortedset list dangerous", "sort_ro": "set sortedset list dangerous",
}

// categorize derives the ACL categories of a command or a subcommand, as Redis 7.2 has them.
func (m *Command) categorize() acl.Category {
	container, sub, _ := strings.Cut(m.FullName, "|")
	names := []string{"slow"}
	if m.Flags.Has(kv.FlagFast) {
		names = []string{"fast"}
	}
	if m.Subcommands != nil || len(m.Subs) > 0 && m.Arity != -1 || sub == "help" && container == "pubsub" {
		return acl.CategoryOf("slow")
	}
	if own, ok := ownCategories[container]; ok {
		names = append(names, strings.Fields(own)...)
	} else {
		names = append(names, cmp.Or(groupCategories[m.Doc.Group], m.Doc.Group))
	}
	if m.Flags.Has(kv.FlagWrite) {
		names = append(names, "write")
	}
	if m.Flags.Has(kv.FlagReadOnly) && !m.IsEval() {
		names = append(names, "read")
	}
	if m.Flags.Has(kv.FlagAdmin) {
		names = append(names, "admin", "dangerous")
	}
	if m.Spec.Timeout != nil {
		names = append(names, "blocking")
	}
	return acl.CategoryOf(names...)
}

// ValidRule says whether shardkv or Redis 7.2 has the command of a rule. As in Redis, a rule
// may also allow one first argument of a command without subcommands.
func ValidRule(r acl.CommandRule) bool {
	cmd := byName[r.Name]
	switch {
	case r.First == "":
		return Known(r.Name)
	case cmd != nil && len(cmd.Parts()) > 0:
		return Known(r.Name + "|" + r.First)
	}
	return Known(r.Name) && (r.Allow || cmd == nil)
}
