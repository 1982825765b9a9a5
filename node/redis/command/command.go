// Package command is the table of all commands of the client port: their names, arities,
// flags, key positions and permissions. Rows of commands on data come from package kv.
//
// It holds no handler and no state of a connection.
package command

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands" // completes kv.Specs
	"shardkv/node/access/acl"
)

// Command is a row of the table.
type Command struct {
	kv.Spec
	FullName string     // as in "config|get"
	OnData   bool       // package kv gives it its meaning; the node answers the others itself
	AllNodes bool       // it acts on all nodes without the router, so a node that has not joined refuses it
	Subs     []*Command // by name; their arguments still hold both names

	Categories acl.Category

	parts []*Command
	help  bool // it is the HELP of the container with its FullName
}

// Table has all commands, sorted by name. It must not be changed.
var Table, byName = build()

func build() (table []*Command, byName map[string]*Command) {
	table, byName = slices.Concat(serverRows, scriptRows, pubsubRows), make(map[string]*Command)
	for spec := range kv.Specs() {
		table = append(table, &Command{Spec: spec, OnData: true})
	}
	slices.SortFunc(table, func(a, b *Command) int { return strings.Compare(a.Name, b.Name) })
	for _, cmd := range table {
		byName[cmd.Name], cmd.FullName = cmd, cmd.Name
		for _, sub := range cmd.Subs {
			sub.FullName = cmd.Name + "|" + sub.Name
		}
		cmd.parts = cmd.makeParts()
		for _, part := range append([]*Command{cmd}, cmd.parts...) {
			part.Categories = part.categorize()
		}
	}
	return table, byName
}

// Lookup finds a command by its name in any case; nil if there is none.
func Lookup(name []byte) *Command { return kv.Lookup(byName, name) }

// Known says whether shardkv or Redis 7.2 has a name such as "get" or "config|set", in any case.
func Known(name string) bool {
	name = strings.ToLower(name)
	if insteadOf[name] != "" {
		return true
	}
	container, sub, hasSub := strings.Cut(name, "|")
	cmd := byName[container]
	if cmd == nil || !hasSub {
		return cmd != nil
	}
	parts := cmd.Parts()
	return len(parts) > 0 && sub == "help" || slices.ContainsFunc(parts, func(part *Command) bool { return part.Name == sub })
}

// Sub finds a subcommand by its name in any case.
func (m *Command) Sub(name []byte) *Command {
	for _, s := range m.Subs {
		if strings.EqualFold(s.Name, string(name)) {
			return s
		}
	}
	return nil
}

// Parts returns the subcommands for COMMAND. Those of a command on data share its row.
func (m *Command) Parts() []*Command { return m.parts }

func (m *Command) makeParts() []*Command {
	if m.Subcommands == nil {
		return m.Subs
	}
	var parts []*Command
	for _, name := range slices.Sorted(maps.Keys(m.Subcommands)) {
		part := &Command{Spec: m.Spec, FullName: m.Name + "|" + name}
		if part.Name, part.Arity, part.Subcommands = name, m.Subcommands[name], nil; name == "help" {
			part.Flags, part.Keys = anyState, kv.KeyRange{}
		}
		parts = append(parts, part)
	}
	return parts
}

// Help returns the HELP subcommand of a container.
func (m *Command) Help() *Command {
	part := Command{Spec: kv.Spec{Doc: m.Doc}, FullName: m.FullName + "|help"}
	return &Command{Spec: kv.Spec{Arity: 2}, FullName: m.FullName, Categories: part.categorize(), help: true}
}

// IsHelp says whether Help returned the command.
func (m *Command) IsHelp() bool { return m.help }

// Resolve finds a command or subcommand; nil if there is none. fits says whether it
// takes so many arguments.
func Resolve(args [][]byte) (cmd *Command, fits bool) {
	cmd = Lookup(args[0])
	if cmd != nil && len(cmd.Subs) > 0 && len(args) > 1 {
		cmd = cmd.Sub(args[1])
	}
	if cmd == nil {
		return nil, false
	}
	known, fits := cmd.CheckSubcommand(args)
	if !known {
		return nil, false
	}
	return cmd, fits && cmd.Takes(len(args))
}

// IsEval says whether the command runs a script or a function.
func (m *Command) IsEval() bool { return m.Flags&evaluates == evaluates }

// IsFCall says whether the command runs a function.
func (m *Command) IsFCall() bool { return strings.HasPrefix(m.Name, "fcall") }

// Publishes says whether the command sends a message.
func (m *Command) Publishes() bool { return m.Flags&publishes == publishes }

// ChangesSubscriptions says whether the command subscribes or unsubscribes.
func (m *Command) ChangesSubscriptions() bool { return m.Flags&subscribes == subscribes }

// EvalKeys returns the keys that an EVAL declares.
func EvalKeys(args [][]byte) ([][]byte, error) {
	switch n, ok := kv.ParseInt(args[2]); {
	case !ok:
		return nil, errors.New("ERR value is not an integer or out of range")
	case n < 0:
		return nil, errors.New("ERR Number of keys can't be negative")
	case n > int64(len(args)-3):
		return nil, errors.New("ERR Number of keys can't be greater than number of args")
	default:
		return args[3 : 3+n], nil
	}
}
