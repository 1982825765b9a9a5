package command

import (
	"bytes"
	"strings"

	"shardkv/internal/kv"
)

// unsupported has the commands of Redis 7.2 that Table lacks, with what to use instead. A
// container stands for all its subcommands. TestUnsupportedAgainstRedis holds it to the COMMAND
// LIST of a real server.
var unsupported = []struct{ names, instead string }{
	{"acl|load", "send each user with ACL SETUSER"},
	{"asking", "send the command by itself, since no node answers -ASK"},
	{"bgrewriteaof bgsave lastsave save", "every write is on disk before its reply; take snapshots with shardkv backup"},
	{"client|pause client|unpause failover cluster|failover", "stop a node with SIGTERM, which hands over its leadership"},
	{"cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|delslots cluster|delslotsrange cluster|flushslots cluster|set-config-epoch cluster|setslot",
		"assign shards with shardkv group move"},
	{"cluster|forget cluster|meet cluster|replicate cluster|reset cluster|saveconfig replicaof slaveof", "set a node's seeds and roles in its configuration file"},
	{"cluster|count-failure-reports cluster|links", "run shardkv status"},
	{"cluster|countkeysinslot cluster|getkeysinslot", "use SCAN, or shardkv shards for sizes"},
	{"cluster|myshardid cluster|replicas cluster|slaves", "use CLUSTER SHARDS"},
	{"command|getkeysandflags", "use COMMAND GETKEYS"},
	{"config|rewrite", "edit the configuration file"},
	{"debug pfdebug pfselftest", "check the data with shardkv verify"},
	{"migrate restore-asking", "use DUMP and RESTORE, or shardkv import or export"},
	{"latency|doctor latency|graph", "use LATENCY HISTOGRAM, SLOWLOG or the metrics"},
	{"lolwut", "use INFO server for the version"},
	{"memory|doctor memory|malloc-stats memory|purge memory|stats", "use INFO memory or the metrics"},
	{"module|load module|loadex module|unload", "write a script for EVAL"},
	{"psync replconf sync", "copy the data with shardkv export"},
	{"script|debug", "call redis.log in the script"},
	{"shutdown", "stop the node with SIGTERM"},
	{"swapdb", "use MOVE, or SELECT the other database"},
}

// moduleCommands has the families of commands that Redis gets from modules, by the part of their names before the dot.
var moduleCommands = map[string]string{
	"json": "it has no JSON type; store the document in a string or a hash",
	"ft":   "it has no search; keep an index in a set or a sorted set",
	"bf":   "it has no Bloom filters; use a set, or SETBIT and GETBIT",
	"cf":   "it has no Bloom or cuckoo filters; use a set",
}

var insteadOf = func() map[string]string {
	all := make(map[string]string)
	for _, row := range unsupported {
		for name := range strings.FieldsSeq(row.names) {
			all[name] = row.instead
		}
	}
	return all
}()

// Unsupported returns the error for a command that only Redis has, or "". It begins as Redis's
// error for an unknown one does, by which clients find out that they must do without.
func Unsupported(args [][]byte) string {
	instead := kv.Lookup(insteadOf, args[0])
	if family, _, ok := bytes.Cut(args[0], []byte(".")); ok && len(args[0]) <= kv.MaxQuoted {
		instead = kv.Lookup(moduleCommands, family)
	}
	if instead != "" {
		return "ERR unknown command '" + kv.OneLine(string(args[0])) + "', which shardkv does not support: " + instead
	}
	if cmd := Lookup(args[0]); cmd != nil && len(args) > 1 && len(args[1]) <= kv.MaxQuoted {
		if instead := insteadOf[cmd.Name+"|"+strings.ToLower(string(args[1]))]; instead != "" {
			return "ERR unknown subcommand '" + string(args[1]) + "', which shardkv does not support: " + instead
		}
	}
	return ""
}
