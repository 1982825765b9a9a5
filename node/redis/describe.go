package redis

import (
	"slices"
	"strings"

	"shardkv/internal/kv"
)

func (c *conn) commandCount([][]byte) { c.writer.Int(int64(len(table))) }

func (c *conn) commandAll([][]byte) {
	c.writer.Array(len(table))
	for _, cmd := range table {
		c.writeCommand(cmd, "")
	}
}

func (c *conn) commandInfo(args [][]byte) {
	if len(args) == 2 {
		c.commandAll(args)
		return
	}
	c.writer.Array(len(args) - 2)
	for _, name := range args[2:] {
		container, sub, isSub := strings.Cut(string(name), "|")
		cmd, prefix := lookup([]byte(container)), ""
		if cmd != nil && isSub {
			cmd, prefix = cmd.sub([]byte(sub)), cmd.Name+"|"
		}
		if cmd == nil {
			c.writer.NullArray()
			continue
		}
		c.writeCommand(cmd, prefix)
	}
}

// writeCommand writes the ten elements of a command in COMMAND's reply: name,
// arity, flags, keys, ACL categories, tips, key specifications, subcommands.
func (c *conn) writeCommand(cmd *command, prefix string) {
	w := c.writer
	flags := cmd.Flags.Names()
	w.Array(10)
	w.BulkString(prefix + cmd.Name)
	w.Int(int64(cmd.Arity))
	w.Set(len(flags))
	for _, f := range flags {
		w.Status(f)
	}
	w.Int(int64(cmd.Keys.First))
	w.Int(int64(cmd.Keys.Last))
	w.Int(int64(cmd.Keys.Step))
	categories := cmd.categories()
	w.Set(len(categories))
	for _, a := range categories {
		w.Status(a)
	}
	w.Set(0)
	c.writeKeySpec(cmd)
	w.Array(len(cmd.subs))
	for _, s := range cmd.subs {
		c.writeCommand(s, cmd.Name+"|")
	}
}

func (c *conn) writeKeySpec(cmd *command) {
	w := c.writer
	if cmd.Keys.First == 0 {
		w.Set(0)
		return
	}
	access := "RO"
	if cmd.Flags.Has(kv.FlagWrite) {
		access = "RW"
	}
	last := cmd.Keys.Last
	if last > 0 { // counted from the first key
		last -= cmd.Keys.First
	}
	w.Set(1)
	w.Map(3)
	w.BulkString("flags")
	w.Set(1)
	w.Status(access)
	w.BulkString("begin_search")
	w.Map(2)
	w.BulkString("type")
	w.BulkString("index")
	w.BulkString("spec")
	w.Map(1)
	w.BulkString("index")
	w.Int(int64(cmd.Keys.First))
	w.BulkString("find_keys")
	w.Map(2)
	w.BulkString("type")
	w.BulkString("range")
	w.BulkString("spec")
	w.Map(3)
	w.BulkString("lastkey")
	w.Int(int64(last))
	w.BulkString("keystep")
	w.Int(int64(cmd.Keys.Step))
	w.BulkString("limit")
	w.Int(0)
}

// categories are the ACL categories that follow from flags and group.
func (m *command) categories() []string {
	var all []string
	for _, f := range m.Flags.Names() {
		switch f {
		case "write":
			all = append(all, "@write")
		case "readonly":
			all = append(all, "@read")
		case "admin":
			all = append(all, "@admin", "@dangerous")
		}
	}
	switch m.Doc.Group {
	case "generic":
		all = append(all, "@keyspace")
	case "transactions":
		all = append(all, "@transaction")
	case "sorted-set":
		all = append(all, "@sortedset")
	case "string", "bitmap", "connection", "hash", "list", "set", "stream", "pubsub", "scripting":
		all = append(all, "@"+m.Doc.Group)
	}
	if m.Flags.Has(kv.FlagFast) {
		return append(all, "@fast")
	}
	return append(all, "@slow")
}

func (c *conn) commandDocs(args [][]byte) {
	var asked []*command
	for _, name := range args[2:] {
		if cmd := lookup(name); cmd != nil {
			asked = append(asked, cmd)
		}
	}
	if len(args) == 2 {
		asked = table
	}
	c.writer.Map(len(asked))
	for _, cmd := range asked {
		c.writeDocs(cmd, "")
	}
}

func (c *conn) writeDocs(cmd *command, prefix string) {
	w := c.writer
	w.BulkString(prefix + cmd.Name)
	fields := 3
	if len(cmd.subs) > 0 {
		fields++
	}
	w.Map(fields)
	w.BulkString("summary")
	w.BulkString(cmd.Doc.Summary)
	w.BulkString("since")
	w.BulkString(cmd.Doc.Since)
	w.BulkString("group")
	w.BulkString(cmd.Doc.Group)
	if len(cmd.subs) > 0 {
		w.BulkString("subcommands")
		w.Map(len(cmd.subs))
		for _, s := range cmd.subs {
			c.writeDocs(s, cmd.Name+"|")
		}
	}
}

// commandList is COMMAND LIST [FILTERBY PATTERN pattern | ACLCAT category |
// MODULE name].
func (c *conn) commandList(args [][]byte) {
	keep := func(*command) bool { return true }
	if len(args) > 2 {
		if len(args) != 5 || !strings.EqualFold(string(args[2]), "filterby") {
			c.refuse(textSyntax)
			return
		}
		switch value := args[4]; strings.ToLower(string(args[3])) {
		case "pattern":
			keep = func(cmd *command) bool { return match(value, []byte(cmd.Name), true) }
		case "aclcat":
			keep = func(cmd *command) bool {
				return slices.Contains(cmd.categories(), "@"+strings.ToLower(string(value)))
			}
		case "module":
			keep = func(*command) bool { return false }
		default:
			c.refuse(textSyntax)
			return
		}
	}
	var found []string
	for _, cmd := range table {
		if keep(cmd) {
			found = append(found, cmd.Name)
		}
	}
	c.writer.Array(len(found))
	for _, name := range found {
		c.writer.BulkString(name)
	}
}
