package redis

import (
	"slices"
	"strings"

	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands" // completes kv.Specs
	"shardkv/internal/version"
)

// command is a row of the command table.
type command struct {
	kv.Spec
	run  func(c *conn, args [][]byte) // nil: a command on data, the Backend's
	subs []*command                   // by name; args still hold both names

	inExec   scopedHandler // nil: EXEC calls run after the commit
	inScript scopedHandler // nil: a script calls run, perhaps several times

	fullName string // as in "config|get"
}

const (
	anyState = kv.FlagLoading | kv.FlagStale
	ofConn   = anyState | kv.FlagNoScript
	ofMulti  = ofConn | kv.FlagFast | kv.FlagAllowBusy | kv.FlagEndsMulti
	preAuth  = ofConn | kv.FlagFast | kv.FlagNoAuth | kv.FlagAllowBusy
)

// serverCommands are the rows whose handlers need a connection. Those of commands
// on data are in package kv.
var serverCommands = []*command{
	row("acl", -2, 0, (*conn).unreachable, "server", "6.0.0", "", "Commands about users.",
		row("whoami", 2, ofConn, (*conn).aclWhoAmI, "server", "6.0.0", "", "Names this connection's user."),
	),
	row("auth", -2, preAuth, (*conn).auth, "connection", "1.0.0", "[user] password", "Logs in. Without a name the user is default."),
	row("client", -2, 0, (*conn).unreachable, "connection", "2.4.0", "", "Commands about connections.",
		row("getname", 2, ofConn, (*conn).clientGetName, "connection", "2.6.9", "", "Tells this connection's name."),
		row("id", 2, ofConn, (*conn).clientID, "connection", "5.0.0", "", "Tells this connection's number."),
		row("info", 2, ofConn, (*conn).clientInfo, "connection", "6.2.0", "", "Describes this connection."),
		row("list", -2, ofConn|kv.FlagAdmin, (*conn).clientList, "connection", "2.4.0",
			"[TYPE type | ID id ...]", "Describes the connections to this node."),
		row("no-evict", 3, ofConn|kv.FlagAdmin, (*conn).clientSwitch, "connection", "7.0.0", "ON | OFF", "Accepted and without effect."),
		row("no-touch", 3, ofConn, (*conn).clientSwitch, "connection", "7.2.0", "ON | OFF", "Accepted and without effect: no access times are kept."),
		row("setinfo", 4, ofConn, (*conn).clientSetInfo, "connection", "7.2.0",
			"LIB-NAME name | LIB-VER version", "Records the client library for CLIENT LIST."),
		row("setname", 3, ofConn, (*conn).clientSetName, "connection", "2.6.9", "name", "Names this connection."),
		row("unblock", -3, ofConn|kv.FlagAdmin, (*conn).clientUnblock, "connection", "5.0.0",
			"id [TIMEOUT | ERROR]", "Ends the wait of a blocked client of this node."),
	),
	row("cluster", -2, 0, (*conn).unreachable, "cluster", "3.0.0", "", "Commands for cluster-aware clients.",
		row("info", 2, anyState, (*conn).clusterInfo, "cluster", "3.0.0", "", "Tells whether every slot is served."),
		row("keyslot", 3, anyState, (*conn).clusterKeySlot, "cluster", "3.0.0", "key", "Computes a key's slot."),
		row("myid", 2, anyState, (*conn).clusterMyID, "cluster", "3.0.0", "", "Tells this node's id, as 40 hex digits."),
		row("nodes", 2, anyState, (*conn).clusterNodes, "cluster", "3.0.0", "", "Lists the nodes and the slots they lead."),
		row("shards", 2, anyState, (*conn).clusterShards, "cluster", "7.0.0", "", "Lists the groups with their slots and nodes."),
		row("slots", 2, anyState, (*conn).clusterSlots, "cluster", "3.0.0", "", "Lists the slot ranges with their leaders and replicas."),
	),
	row("command", -1, anyState, (*conn).commandAll, "server", "2.8.13", "", "The same as COMMAND INFO.",
		row("count", 2, anyState, (*conn).commandCount, "server", "2.8.13", "", "Counts the commands."),
		row("docs", -2, anyState, (*conn).commandDocs, "server", "7.0.0", "[name ...]", "Gives the summaries of commands."),
		row("getkeys", -3, anyState, (*conn).commandGetKeys, "server", "2.8.13", "command [arg ...]", "Names the keys of a command."),
		row("info", -2, anyState, (*conn).commandInfo, "server", "2.8.13", "[name ...]", "Gives the arity, flags and key positions of commands."),
		row("list", -2, anyState, (*conn).commandList, "server", "7.0.0",
			"[FILTERBY PATTERN pattern | FILTERBY ACLCAT category]", "Names the commands."),
	),
	row("config", -2, 0, (*conn).unreachable, "server", "2.0.0", "", "Commands about settings.",
		row("get", -3, ofConn|kv.FlagAdmin, (*conn).configGet, "server", "2.0.0",
			"pattern [pattern ...]", "Reads the Redis settings that clients ask for, such as maxclients."),
		row("set", -4, ofConn|kv.FlagAdmin, (*conn).configSet, "server", "2.0.0",
			"name value [name value ...]", "Changes slowlog-log-slower-than or slowlog-max-len on this node until it restarts."),
	),
	row("discard", 1, ofMulti, (*conn).discard, "transactions", "2.0.0", "", "Drops the queued commands and the watches."),
	row("exec", 1, ofConn|kv.FlagEndsMulti, (*conn).exec, "transactions", "1.2.0", "", "Runs the queued commands as one atomic step, unless a watched key has changed."),
	row("multi", 1, ofMulti, (*conn).multi, "transactions", "1.2.0", "", "Queues the following commands until EXEC. At version 1 they are refused."),
	row("unwatch", 1, ofMulti&^kv.FlagEndsMulti, (*conn).unwatch, "transactions", "2.2.0", "", "Drops the watches."),
	v2(allKeys(row("watch", -2, ofMulti, (*conn).watch, "transactions", "2.2.0", "key [key ...]", "Makes the next EXEC answer nil if one of the keys changes."))),
	row("echo", 2, anyState|kv.FlagFast, (*conn).echo, "connection", "1.0.0", "text", "Answers with the text."),
	row("hello", -1, preAuth, (*conn).hello, "connection", "6.0.0",
		"[2 | 3 [AUTH user password] [SETNAME name]]", "Chooses RESP2 or RESP3 and describes the node."),
	row("info", -1, anyState, (*conn).info, "server", "1.0.0", "[section ...]", "Reports this node's figures."),
	row("ping", -1, kv.FlagFast, (*conn).ping, "connection", "1.0.0", "[text]", "Answers PONG, or with the text."),
	row("quit", -1, preAuth|kv.FlagEndsMulti, (*conn).doQuit, "connection", "1.0.0", "", "Hangs up after the replies so far."),
	row("readonly", 1, anyState|kv.FlagFast, (*conn).setReadOnly, "cluster", "3.0.0",
		"", "Lets replicas answer this connection's reads, which are stale by at most client.max_staleness."),
	row("readwrite", 1, anyState|kv.FlagFast, (*conn).setReadWrite, "cluster", "3.0.0", "", "Ends READONLY."),
	row("reset", 1, preAuth|kv.FlagEndsMulti, (*conn).reset, "connection", "6.2.0",
		"", "Undoes AUTH, HELLO, MULTI, WATCH, SELECT, READONLY and CLIENT SETNAME."),
	scoped((*scope).scan, row("scan", -2, kv.FlagReadOnly, nil, "generic", "2.8.0",
		"cursor [MATCH pattern] [COUNT n] [TYPE type]", "Lists the keys of the database, a page at a time.")),
	scoped((*scope).selectDB, row("select", 2, anyState|kv.FlagFast, nil, "connection", "1.0.0", "index", "Chooses a database from 0 to 15. Version 1 has only 0.")),
	scoped((*scope).dbSize, row("dbsize", 1, kv.FlagReadOnly|kv.FlagFast, nil, "server", "1.0.0", "", "Counts the keys of the database by walking them.")),
	v2(scoped((*scope).keys, row("keys", 2, kv.FlagReadOnly, nil, "generic", "1.0.0", "pattern", "Lists the keys that match, up to a limit."))),
	v2(scoped((*scope).randomKey, row("randomkey", 1, kv.FlagReadOnly, nil, "generic", "1.0.0", "", "Names a random key."))),
	v2(scoped((*scope).flushDB, row("flushdb", -1, kv.FlagWrite, nil, "server", "1.0.0", "[ASYNC | SYNC]", "Deletes the keys of the database, shard by shard."))),
	v2(scoped((*scope).flushAll, row("flushall", -1, kv.FlagWrite, nil, "server", "1.0.0", "[ASYNC | SYNC]", "Deletes the keys of all databases, shard by shard."))),
	row("slowlog", -2, 0, (*conn).unreachable, "server", "2.2.12", "", "Commands about this node's log of slow commands.",
		row("get", -2, anyState|kv.FlagAdmin, (*conn).slowlogGet, "server", "2.2.12", "[count]", "Lists the newest slow commands: 10 by default, all for -1."),
		row("len", 2, anyState|kv.FlagAdmin, (*conn).slowlogLen, "server", "2.2.12", "", "Counts the entries of the slow log."),
		row("reset", 2, anyState|kv.FlagAdmin, (*conn).slowlogReset, "server", "2.2.12", "", "Empties the slow log."),
	),
	row("time", 1, anyState|kv.FlagFast, (*conn).time, "server", "2.6.0", "", "Reads this node's clock."),
}

func row(name string, arity int, flags kv.Flags, run func(*conn, [][]byte), group, since, syntax, summary string, subs ...*command) *command {
	doc := kv.Doc{Group: group, Since: since, Syntax: syntax, Summary: summary}
	return &command{Spec: kv.Spec{Name: name, Arity: arity, Flags: flags, Version: version.V1, Doc: doc}, run: run, subs: subs}
}

// v2 marks a command that needs cluster version 2.
func v2(cmd *command) *command {
	cmd.Version = version.V2
	for _, sub := range cmd.subs {
		v2(sub)
	}
	return cmd
}

// allKeys marks a command whose arguments are all keys.
func allKeys(cmd *command) *command {
	cmd.Keys = kv.KeyRange{First: 1, Last: -1, Step: 1}
	return cmd
}

// All commands. The handler of COMMAND reads them, so they are filled in init.
var (
	table []*command // sorted by name
	names = make(map[string]*command)
)

func init() {
	table = slices.Concat(serverCommands, scriptCommands, pubsubCommands())
	for spec := range kv.Specs() {
		table = append(table, &command{Spec: spec})
	}
	slices.SortFunc(table, func(a, b *command) int { return strings.Compare(a.Name, b.Name) })
	for _, cmd := range table {
		names[cmd.Name], cmd.fullName = cmd, cmd.Name
		for _, sub := range cmd.subs {
			sub.fullName = cmd.Name + "|" + sub.Name
		}
	}
}

// lookup finds a command by its name in any case; nil if there is none.
func lookup(name []byte) *command { return kv.Lookup(names, name) }

// sub finds a subcommand by its name in any case.
func (m *command) sub(name []byte) *command {
	for _, s := range m.subs {
		if strings.EqualFold(s.Name, string(name)) {
			return s
		}
	}
	return nil
}
