package router

import (
	"fmt"
	"net"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// Replies of the router itself. The code of each says whether the command can
// have been executed; docs/guarantees.md has the table.
const (
	textInDoubt   = "TIMEOUT no outcome within the client timeout; the write may or may not have been executed"
	textCrossSlot = "CROSSSLOT Keys in request don't hash to the same slot"
	textMerged    = "ERR reply exceeds maximum allowed size"
)

// movedReply sends a cluster-aware client to the leader of a key. An IPv6 address has
// no brackets there: clients cut at the last colon, as Redis writes it.
func movedReply(key []byte, client string) kv.Reply {
	host, port, _ := net.SplitHostPort(client)
	return kv.ErrorReply(fmt.Sprintf("MOVED %d %s:%s", shard.Slot(key), host, port))
}

// doubtReply is a value, not a copy: nobody changes a reply's bytes.
var doubtReply = kv.CodedError(kv.InDoubt, textInDoubt)
