package introspect

import (
	"slices"
	"strings"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
)

func (r request) commandCount() kv.Reply { return reply.Int(len(r.offered(command.Table))) }

func (r request) commandInfo() kv.Reply {
	if len(r.args) <= 2 {
		return reply.List(r.offered(command.Table), describeCommand)
	}
	known := make(map[*command.Command]kv.Reply) // a name may be repeated many times
	return reply.List(r.args[2:], func(name []byte) kv.Reply {
		cmd := named(name)
		if cmd == nil || !r.Offers(r.client, cmd) {
			return kv.Reply{Kind: kv.NilArray}
		}
		if _, ok := known[cmd]; !ok {
			known[cmd] = describeCommand(cmd)
		}
		return known[cmd]
	})
}

// listed has the commands, each before its subcommands, and byFullName finds them.
var listed, byFullName = func() (all []*command.Command, byName map[string]*command.Command) {
	byName = make(map[string]*command.Command)
	for _, cmd := range command.Table {
		all = append(append(all, cmd), cmd.Parts()...)
	}
	for _, cmd := range all {
		byName[cmd.FullName] = cmd
	}
	return all, byName
}()

// named finds a name such as "get" or "config|get", in any case; nil if there is none.
func named(name []byte) *command.Command { return byFullName[strings.ToLower(string(name))] }

// describeCommand returns the ten elements of a command in COMMAND's reply: name,
// arity, flags, keys, ACL categories, tips, key specifications, subcommands.
func describeCommand(cmd *command.Command) kv.Reply {
	return kv.ArrayOf(
		reply.Text(cmd.FullName), reply.Int(cmd.Arity), reply.Set(reply.Each(cmd.Flags.Names(), kv.StatusReply)...),
		reply.Int(cmd.Keys.First), reply.Int(cmd.Keys.Last), reply.Int(cmd.Keys.Step),
		reply.Set(reply.Each(categories(cmd), kv.StatusReply)...), reply.Set(), keySpecs(cmd), reply.List(cmd.Parts(), describeCommand),
	)
}

func keySpecs(cmd *command.Command) kv.Reply {
	if cmd.Keys.First == 0 {
		return reply.Set()
	}
	access := "RO"
	if cmd.Flags.Has(kv.FlagWrite) {
		access = "RW"
	}
	last := cmd.Keys.Last
	if last > 0 { // counted from the first key
		last -= cmd.Keys.First
	}
	text := reply.Text
	search := func(kind string, spec ...kv.Reply) kv.Reply {
		return reply.Map(text("type"), text(kind), text("spec"), reply.Map(spec...))
	}
	return reply.Set(reply.Map(
		text("flags"), reply.Set(kv.StatusReply(access)),
		text("begin_search"), search("index", text("index"), reply.Int(cmd.Keys.First)),
		text("find_keys"), search("range", text("lastkey"), reply.Int(last), text("keystep"), reply.Int(cmd.Keys.Step), text("limit"), reply.Int(0)),
	))
}

func categories(cmd *command.Command) (names []string) {
	for _, name := range cmd.Categories.Names() {
		names = append(names, "@"+name)
	}
	return names
}

func (r request) commandDocs() kv.Reply {
	if len(r.args) == 2 {
		return documentation(r.offered(command.Table))
	}
	var asked []*command.Command
	for _, name := range r.args[2:] {
		if cmd := named(name); cmd != nil {
			asked = append(asked, cmd)
		}
	}
	return documentation(r.offered(asked))
}

func documentation(cmds []*command.Command) kv.Reply {
	all, known, text := reply.Map(), make(map[*command.Command][]kv.Reply), reply.Text
	for _, cmd := range cmds {
		if known[cmd] == nil {
			doc := reply.Map(text("summary"), text(cmd.Doc.Summary), text("since"), text(cmd.Doc.Since), text("group"), text(cmd.Doc.Group))
			if parts := cmd.Parts(); len(parts) > 0 {
				doc.Items = append(doc.Items, text("subcommands"), documentation(parts))
			}
			known[cmd] = []kv.Reply{text(cmd.FullName), doc}
		}
		all.Items = append(all.Items, known[cmd]...)
	}
	return all
}

// commandList is COMMAND LIST [FILTERBY PATTERN pattern | ACLCAT category | MODULE name].
func (r request) commandList() kv.Reply {
	keep := func(*command.Command) bool { return true }
	if len(r.args) > 2 {
		if len(r.args) != 5 || !strings.EqualFold(string(r.args[2]), "filterby") {
			return reply.Syntax
		}
		switch value := r.args[4]; strings.ToLower(string(r.args[3])) {
		case "pattern":
			keep = func(cmd *command.Command) bool { return glob.Match(value, []byte(cmd.FullName), true) }
		case "aclcat":
			keep = func(cmd *command.Command) bool {
				return slices.Contains(categories(cmd), "@"+strings.ToLower(string(value)))
			}
		case "module":
			return kv.ArrayOf()
		default:
			return reply.Syntax
		}
	}
	var found []string
	for _, cmd := range r.offered(listed) {
		if keep(cmd) {
			found = append(found, cmd.FullName)
		}
	}
	return reply.List(found, reply.Text)
}

// commandGetKeys is how cluster-aware clients route commands with movable keys.
func (r request) commandGetKeys() kv.Reply {
	_, args, malformed := command.CutPrefix(r.args[2:])
	cmd, fits := command.Resolve(args)
	switch {
	case malformed != nil:
		return kv.ErrorReply("ERR Invalid arguments specified for command")
	case cmd == nil:
		return kv.ErrorReply("ERR Invalid command specified")
	case !cmd.OnData && cmd.Keys.First == 0 && !cmd.IsEval():
		return kv.ErrorReply("ERR The command has no key arguments")
	case !fits:
		return kv.ErrorReply("ERR Invalid number of arguments specified for command")
	case cmd.IsEval():
		keys, _ := command.EvalKeys(args)
		return reply.List(keys, kv.BulkReply)
	case !cmd.OnData:
		last := (cmd.Keys.Last + len(args)) % len(args)
		return reply.List(args[cmd.Keys.First:last+1], kv.BulkReply)
	}
	data, err := cmd.Parse(args)
	if err != nil {
		return kv.ErrorReply("ERR Invalid arguments specified for command")
	}
	return reply.List(data.Keys(), kv.BulkReply)
}
