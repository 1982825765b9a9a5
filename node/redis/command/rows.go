package command

import (
	"shardkv/internal/kv"
)

const (
	anyState   = kv.FlagLoading | kv.FlagStale
	ofConn     = anyState | kv.FlagNoScript
	ofMulti    = ofConn | kv.FlagFast | kv.FlagAllowBusy | kv.FlagEndsMulti
	evaluates  = kv.FlagNoScript | kv.FlagStale | kv.FlagMovableKeys
	ofPubSub   = anyState | kv.FlagPubSub
	subscribes = ofPubSub | kv.FlagNoScript
	publishes  = ofPubSub | kv.FlagFast
	preAuth    = ofConn | kv.FlagFast | kv.FlagNoAuth | kv.FlagAllowBusy
)

// The node answers these commands itself. Each has a handler in package execute or introspect.
var serverRows = []*Command{
	row("acl", -2, 0, "server", "6.0.0", "", "Commands about users.",
		row("cat", -2, ofConn, "server", "6.0.0", "[category]", "Names the categories of commands, or the commands of one."),
		allNodes(row("deluser", -3, ofConn|kv.FlagAdmin, "server", "6.0.0", "user [user ...]", "Removes stored users, and closes their connections at all nodes.")),
		row("dryrun", -4, ofConn|kv.FlagAdmin, "server", "7.0.0", "user command [arg ...]", "Tells whether a user may run a command."),
		row("genpass", -2, ofConn, "server", "6.0.0", "[bits]", "Makes a random password."),
		row("getuser", 3, ofConn|kv.FlagAdmin, "server", "6.0.0", "user", "Describes a user."),
		row("list", 2, ofConn|kv.FlagAdmin, "server", "6.0.0", "", "Lists the users with their rules."),
		row("log", -2, ofConn|kv.FlagAdmin, "server", "6.0.0", "[count | RESET]", "Lists the newest denials and failed logins at all nodes."),
		row("save", 2, ofConn|kv.FlagAdmin, "server", "6.0.0", "", "Accepted and without effect: every change is already on disk."),
		allNodes(row("setuser", -3, ofConn|kv.FlagAdmin, "server", "6.0.0", "user [rule ...]", "Creates or changes a stored user, for the whole cluster.")),
		row("users", 2, ofConn|kv.FlagAdmin, "server", "6.0.0", "", "Names the users."),
		row("whoami", 2, ofConn, "server", "6.0.0", "", "Names this connection's user."),
	),
	row("auth", -2, preAuth, "connection", "1.0.0", "[user] password", "Logs in. Without a name the user is default."),
	row("client", -2, 0, "connection", "2.4.0", "", "Commands about connections.",
		row("caching", 3, ofConn, "connection", "6.0.0", "YES | NO", "Chooses whether the next command is tracked, under OPTIN or OPTOUT."),
		row("getname", 2, ofConn, "connection", "2.6.9", "", "Tells this connection's name."),
		row("getredir", 2, ofConn, "connection", "6.0.0", "", "Tells which connection receives this one's invalidations."),
		row("id", 2, ofConn, "connection", "5.0.0", "", "Tells this connection's number."),
		row("info", 2, ofConn, "connection", "6.2.0", "", "Describes this connection."),
		row("kill", -3, ofConn|kv.FlagAdmin, "connection", "2.4.0",
			"address | [ID id] [TYPE type] [USER user] [ADDR address] [LADDR address] [MAXAGE seconds] [SKIPME YES | NO]", "Closes connections to any node, once their commands are answered."),
		row("list", -2, ofConn|kv.FlagAdmin, "connection", "2.4.0",
			"[TYPE type | ID id ...]", "Describes the connections to all nodes."),
		row("no-evict", 3, ofConn|kv.FlagAdmin, "connection", "7.0.0", "ON | OFF", "Accepted and without effect."),
		row("no-touch", 3, ofConn, "connection", "7.2.0", "ON | OFF", "Keeps the commands of this connection, except TOUCH, from counting as use in a cache."),
		row("reply", 3, ofConn, "connection", "3.2.0", "ON | OFF | SKIP", "Turns replies on or off, or skips that of the next command."),
		row("setinfo", 4, ofConn, "connection", "7.2.0",
			"LIB-NAME name | LIB-VER version", "Records the client library for CLIENT LIST."),
		row("setname", 3, ofConn, "connection", "2.6.9", "name", "Names this connection."),
		row("tracking", -3, ofConn, "connection", "6.0.0",
			"ON | OFF [REDIRECT id] [BCAST] [PREFIX prefix ...] [OPTIN] [OPTOUT] [NOLOOP]", "Sends invalidations for a client-side cache."),
		row("trackinginfo", 2, ofConn, "connection", "6.2.0", "", "Describes this connection's tracking."),
		row("unblock", -3, ofConn|kv.FlagAdmin, "connection", "5.0.0",
			"id [TIMEOUT | ERROR]", "Ends the wait of a blocked client of any node."),
	),
	row("cluster", -2, 0, "cluster", "3.0.0", "", "Commands for cluster-aware clients.",
		row("info", 2, anyState, "cluster", "3.0.0", "", "Tells whether every slot is served."),
		row("keyslot", 3, anyState, "cluster", "3.0.0", "key", "Computes a key's slot."),
		row("myid", 2, anyState, "cluster", "3.0.0", "", "Tells this node's id, as 40 hex digits."),
		row("nodes", 2, anyState, "cluster", "3.0.0", "", "Lists the nodes and the slots they lead."),
		row("shards", 2, anyState, "cluster", "7.0.0", "", "Lists the groups with their slots and nodes."),
		row("slots", 2, anyState, "cluster", "3.0.0", "", "Lists the slot ranges with their leaders and replicas."),
	),
	row("command", -1, anyState, "server", "2.8.13", "", "The same as COMMAND INFO.",
		row("count", 2, anyState, "server", "2.8.13", "", "Counts the commands."),
		row("docs", -2, anyState, "server", "7.0.0", "[name ...]", "Gives the summaries of commands."),
		row("getkeys", -3, anyState, "server", "2.8.13", "command [arg ...]", "Names the keys of a command."),
		row("info", -2, anyState, "server", "2.8.13", "[name ...]", "Gives the arity, flags and key positions of commands."),
		row("list", -2, anyState, "server", "7.0.0",
			"[FILTERBY PATTERN pattern | FILTERBY ACLCAT category]", "Names the commands."),
	),
	row("config", -2, 0, "server", "2.0.0", "", "Commands about settings.",
		row("get", -3, ofConn|kv.FlagAdmin, "server", "2.0.0",
			"pattern [pattern ...]", "Reads the Redis settings that clients ask for, such as maxclients."),
		row("resetstat", 2, ofConn|kv.FlagAdmin, "server", "2.0.0", "", "Sets the counters in this node's INFO to zero. The metrics go on."),
		row("set", -4, ofConn|kv.FlagAdmin, "server", "2.0.0",
			"name value [name value ...]", "Changes notify-keyspace-events for the cluster, or slowlog-log-slower-than or slowlog-max-len on this node until it restarts."),
	),
	row("discard", 1, ofMulti, "transactions", "2.0.0", "", "Drops the queued commands and the watches."),
	row("exec", 1, ofConn|kv.FlagEndsMulti, "transactions", "1.2.0", "", "Runs the queued commands as one atomic step, unless a watched key has changed."),
	row("multi", 1, ofMulti, "transactions", "1.2.0", "", "Queues the following commands until EXEC."),
	row("unwatch", 1, ofMulti&^kv.FlagEndsMulti, "transactions", "2.2.0", "", "Drops the watches."),
	allKeys(row("watch", -2, ofMulti, "transactions", "2.2.0", "key [key ...]", "Makes the next EXEC answer nil if one of the keys changes.")),
	row("once", -4, kv.FlagNoScript|kv.FlagMovableKeys, "connection", "0.8.0", "id number command [arg ...]",
		"Makes a write take effect once, however often it is sent with the same id and number. Redis does not have it."),
	row("echo", 2, anyState|kv.FlagFast, "connection", "1.0.0", "text", "Answers with the text."),
	row("hello", -1, preAuth, "connection", "6.0.0",
		"[2 | 3 [AUTH user password] [SETNAME name]]", "Chooses RESP2 or RESP3 and describes the node."),
	row("info", -1, anyState, "server", "1.0.0", "[section ...]", "Reports this node's figures."),
	row("module", -2, 0, "server", "4.0.0", "", "Commands about modules.",
		row("list", 2, kv.FlagAdmin|kv.FlagNoScript, "server", "4.0.0", "", "Answers with an empty list."),
	),
	row("monitor", 1, ofConn|kv.FlagAdmin, "server", "1.0.0", "", "Streams the commands that clients send to any node."),
	row("ping", -1, kv.FlagFast, "connection", "1.0.0", "[text]", "Answers PONG, or with the text."),
	row("quit", -1, preAuth|kv.FlagEndsMulti, "connection", "1.0.0", "", "Hangs up after the replies so far."),
	row("readonly", 1, anyState|kv.FlagFast, "cluster", "3.0.0",
		"", "Lets replicas answer this connection's reads, which are stale by at most client.max_staleness."),
	row("readwrite", 1, anyState|kv.FlagFast, "cluster", "3.0.0", "", "Ends READONLY."),
	row("reset", 1, preAuth|kv.FlagEndsMulti, "connection", "6.2.0",
		"", "Undoes AUTH, HELLO, MONITOR, MULTI, WATCH, SELECT, READONLY, CLIENT REPLY, CLIENT SETNAME and CLIENT TRACKING."),
	row("role", 1, ofConn|kv.FlagFast, "server", "2.8.12", "", "Answers master: every node takes writes."),
	row("sentinel", -2, 0, "sentinel", "2.8.4", "", "Commands for clients that fail over.",
		row("ckquorum", 3, ofConn, "sentinel", "2.8.4", "name", "Tells whether this node reaches enough others to choose a master."),
		row("get-master-addr-by-name", 3, ofConn, "sentinel", "2.8.4", "name", "Tells the address of the node to use, or nil."),
		row("master", 3, ofConn, "sentinel", "2.8.4", "name", "Describes the node to use."),
		row("masters", 2, ofConn, "sentinel", "2.8.4", "", "Describes it for each of client.sentinel_names."),
		row("myid", 2, ofConn, "sentinel", "6.2.0", "", "Tells the id under which the other sentinels list this node."),
		row("replicas", 3, ofConn, "sentinel", "5.0.0", "name", "Answers with an empty list."),
		row("sentinels", 3, ofConn, "sentinel", "2.8.4", "name", "Lists the other nodes that answer."),
		row("slaves", 3, ofConn, "sentinel", "2.8.0", "name", "The same as SENTINEL REPLICAS."),
	),
	row("scan", -2, kv.FlagReadOnly, "generic", "2.8.0",
		"cursor [MATCH pattern] [COUNT n] [TYPE type] [SCOPE CLUSTER]", "Lists the keys of the database, a page at a time."),
	row("select", 2, anyState|kv.FlagFast, "connection", "1.0.0", "index", "Chooses a database from 0 to 254."),
	row("dbsize", 1, kv.FlagReadOnly|kv.FlagFast, "server", "1.0.0", "", "Counts the keys of the database."),
	row("keys", 2, kv.FlagReadOnly, "generic", "1.0.0", "pattern", "Lists the keys that match, up to a limit."),
	row("randomkey", 1, kv.FlagReadOnly, "generic", "1.0.0", "", "Names a random key."),
	row("flushdb", -1, kv.FlagWrite, "server", "1.0.0", "[ASYNC | SYNC]", "Deletes the keys of the database, shard by shard."),
	row("flushall", -1, kv.FlagWrite, "server", "1.0.0", "[ASYNC | SYNC]", "Deletes the keys of all databases, shard by shard."),
	row("latency", -2, 0, "server", "2.8.13", "", "Commands about this node's latencies.",
		row("histogram", -2, anyState|kv.FlagAdmin|kv.FlagNoScript, "server", "7.0.0", "[command [command ...]]", "Counts the calls of each command by how long they took."),
		row("history", 3, anyState|kv.FlagAdmin|kv.FlagNoScript, "server", "2.8.13", "event", "Lists nothing: there is no latency monitor."),
		row("latest", 2, anyState|kv.FlagAdmin|kv.FlagNoScript, "server", "2.8.13", "", "Lists nothing: there is no latency monitor."),
		row("reset", -2, anyState|kv.FlagAdmin|kv.FlagNoScript, "server", "2.8.13", "[event [event ...]]", "Answers 0. CONFIG RESETSTAT empties the histograms."),
	),
	row("slowlog", -2, 0, "server", "2.2.12", "", "Commands about this node's log of slow commands.",
		row("get", -2, anyState|kv.FlagAdmin, "server", "2.2.12", "[count]", "Lists the newest slow commands: 10 by default, all for -1."),
		row("len", 2, anyState|kv.FlagAdmin, "server", "2.2.12", "", "Counts the entries of the slow log."),
		row("reset", 2, anyState|kv.FlagAdmin, "server", "2.2.12", "", "Empties the slow log."),
	),
	row("time", 1, anyState|kv.FlagFast, "server", "2.6.0", "", "Reads this node's clock."),
	row("wait", 3, kv.FlagBlocking, "generic", "3.0.0",
		"numreplicas timeout-ms", "Counts the followers that have the earlier writes, in the group with the fewest, and waits for so many."),
	row("waitaof", 4, kv.FlagBlocking|kv.FlagNoScript, "generic", "7.2.0",
		"numlocal numreplicas timeout-ms", "Like WAIT, and answers 1 before the count: every replica syncs its log."),
}

var scriptRows = []*Command{
	evalRow("eval", 0, "2.6.0", "script", "Runs a Lua script as one atomic step."),
	evalRow("evalsha", 0, "2.6.0", "sha1", "Runs a cached script."),
	evalRow("eval_ro", kv.FlagReadOnly, "7.0.0", "script", "Runs a script that may not write."),
	evalRow("evalsha_ro", kv.FlagReadOnly, "7.0.0", "sha1", "Runs a cached script that may not write."),
	allNodes(row("script", -2, 0, "scripting", "2.6.0", "", "Commands about the script cache.",
		row("exists", -3, kv.FlagNoScript, "scripting", "2.6.0", "sha1 [sha1 ...]", "Tells which scripts are cached on any node."),
		row("flush", -2, kv.FlagNoScript, "scripting", "2.6.0", "[ASYNC | SYNC]", "Empties the cache of every node."),
		row("kill", 2, kv.FlagNoScript|kv.FlagAllowBusy, "scripting", "2.6.0", "", "Ends the node's scripts and functions that have run for over a second."),
		row("load", 3, kv.FlagNoScript|kv.FlagStale, "scripting", "2.6.0", "script", "Caches a script on every node."),
	)),
	evalRow("fcall", 0, "7.0.0", "function", "Runs a function of a library as one atomic step."),
	evalRow("fcall_ro", kv.FlagReadOnly, "7.0.0", "function", "Runs a function that has the flag no-writes."),
	row("function", -2, 0, "scripting", "7.0.0", "", "Commands about the libraries of functions.",
		row("delete", 3, kv.FlagWrite|kv.FlagNoScript, "scripting", "7.0.0", "library", "Deletes a library."),
		row("dump", 2, kv.FlagNoScript, "scripting", "7.0.0", "", "Serializes all libraries in Redis's format."),
		row("flush", -2, kv.FlagWrite|kv.FlagNoScript, "scripting", "7.0.0", "[ASYNC | SYNC]", "Deletes all libraries."),
		row("kill", 2, kv.FlagNoScript|kv.FlagAllowBusy, "scripting", "7.0.0", "", "Does the same as SCRIPT KILL."),
		row("list", -2, kv.FlagNoScript, "scripting", "7.0.0", "[LIBRARYNAME pattern] [WITHCODE]", "Describes the libraries."),
		row("load", -3, kv.FlagWrite|kv.FlagDenyOOM|kv.FlagNoScript, "scripting", "7.0.0", "[REPLACE] code", "Stores a library for the whole cluster."),
		row("restore", -3, kv.FlagWrite|kv.FlagDenyOOM|kv.FlagNoScript, "scripting", "7.0.0", "payload [APPEND | REPLACE | FLUSH]", "Stores all libraries of a FUNCTION DUMP, or none."),
		row("stats", 2, kv.FlagNoScript|kv.FlagAllowBusy, "scripting", "7.0.0", "", "Counts the libraries and functions."),
	),
}

// Cluster clients route shard channels by their key positions.
var pubsubRows = eachOnAllNodes(
	row("subscribe", -2, subscribes, "pubsub", "2.0.0",
		"channel [channel ...]", "Receives what is published to the channels at any node."),
	row("psubscribe", -2, subscribes, "pubsub", "2.0.0",
		"pattern [pattern ...]", "Like SUBSCRIBE, for all channels that match."),
	allKeys(row("ssubscribe", -2, subscribes, "pubsub", "7.0.0",
		"channel [channel ...]", "Like SUBSCRIBE, for the channels of SPUBLISH.")),
	row("unsubscribe", -1, subscribes, "pubsub", "2.0.0", "[channel ...]", "Undoes SUBSCRIBE, by default for all channels."),
	row("punsubscribe", -1, subscribes, "pubsub", "2.0.0", "[pattern ...]", "Undoes PSUBSCRIBE."),
	allKeys(row("sunsubscribe", -1, subscribes, "pubsub", "7.0.0", "[channel ...]", "Undoes SSUBSCRIBE.")),
	row("publish", 3, publishes, "pubsub", "2.0.0", "channel message", "Sends a message and counts its receivers at all nodes."),
	oneKey(row("spublish", 3, publishes, "pubsub", "7.0.0", "channel message", "Like PUBLISH, for the clients of SSUBSCRIBE.")),
	row("pubsub", -2, 0, "pubsub", "2.8.0", "", "Commands about the subscriptions at all nodes.",
		row("channels", -2, ofPubSub, "pubsub", "2.8.0", "[pattern]", "Lists the channels that have subscribers."),
		row("numpat", 2, ofPubSub, "pubsub", "2.8.0", "", "Counts the distinct patterns."),
		row("numsub", -2, ofPubSub, "pubsub", "2.8.0", "[channel ...]", "Counts the subscribers of each channel."),
		row("shardchannels", -2, ofPubSub, "pubsub", "7.0.0", "[pattern]", "Like PUBSUB CHANNELS, for SSUBSCRIBE."),
		row("shardnumsub", -2, ofPubSub, "pubsub", "7.0.0", "[channel ...]", "Like PUBSUB NUMSUB, for SSUBSCRIBE."),
	),
)

func evalRow(name string, flags kv.Flags, since, first, summary string) *Command {
	return row(name, -3, flags|evaluates, "scripting", since, first+" numkeys [key ...] [arg ...]", summary)
}

func row(name string, arity int, flags kv.Flags, group, since, syntax, summary string, subs ...*Command) *Command {
	doc := kv.Doc{Group: group, Since: since, Syntax: syntax, Summary: summary}
	return &Command{Spec: kv.Spec{Name: name, Arity: arity, Flags: flags, Doc: doc}, Subs: subs}
}

func allNodes(cmd *Command) *Command {
	cmd.AllNodes = true
	return cmd
}

func eachOnAllNodes(cmds ...*Command) []*Command {
	for _, cmd := range cmds {
		allNodes(cmd)
	}
	return cmds
}

// oneKey marks a command whose first argument is a key.
func oneKey(cmd *Command) *Command {
	cmd.Keys = kv.OneKey
	return cmd
}

// allKeys marks a command whose arguments are all keys.
func allKeys(cmd *Command) *Command {
	cmd.Keys = kv.KeyRange{First: 1, Last: -1, Step: 1}
	return cmd
}
