package lanes

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/deadline"
)

// doubtReply is shared: nobody changes a reply's bytes.
var doubtReply = kv.CodedError(kv.InDoubt, "TIMEOUT no outcome within the client timeout; the write may or may not have been executed")

// fencePrefix begins the key of an emptyWrite.
const fencePrefix = "shardkv:fence:"

// fence says whether the batch with some number can no longer take effect, since the group has logged
// that or a later one. Unless other writes have seen to that, it sends an empty one.
func (q *queue) fence(ctx context.Context, seq uint64) bool {
	if q.hasLogged(seq) {
		return true
	}
	until := deadline.New(q.set.timers)
	until.Start(ctx)
	defer until.Stop()
	c := q.set.Conn(until, nil)
	c.pinned = q
	var reply [1]kv.Reply
	c.Run([]kv.Command{emptyWrite(q.shard, q.set.dispatcher.Keys())}, []shard.ID{q.shard}, reply[:], Options{Async: true})
	return q.hasLogged(seq)
}

func (q *queue) hasLogged(seq uint64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.logged >= seq
}

// noteLogged is told the replies to the present batch. A leader with a full disk answers -OOM without logging anything.
func (q *queue) noteLogged(replies []kv.Reply) {
	if !slices.ContainsFunc(replies, func(p kv.Reply) bool { return p.Code() == kv.NoSpace }) {
		q.logged = q.seq
	}
}

// isWide says whether the present batch is sent as a wide one. One of only fences is not, since a closed shard
// refuses each wide batch as locked, which does not tell whether it was logged.
func (q *queue) isWide() bool {
	return q.class&wideClass != 0 && slices.ContainsFunc(q.commands, func(c kv.Command) bool { return !isFence(c) })
}

func isFence(c kv.Command) bool {
	return c.Op == kv.OpPExpireAt && c.Once == nil && bytes.HasPrefix(c.Args[0], []byte(fencePrefix))
}

// emptyWrite returns a write to a shard that changes no key. Unlike a batch without commands,
// it tells by its reply whether a leader with a full disk has logged it.
func emptyWrite(s shard.ID, keys shard.Map) kv.Command {
	for i := 0; ; i++ {
		if key := fmt.Appendf(nil, fencePrefix+"{%d}", i); keys.Of(key) == s { // the tag keeps it out of any family
			return kv.Command{Op: kv.OpPExpireAt, Args: [][]byte{key, []byte("1"), []byte("GT")}}
		}
	}
}
