package lanes

import (
	"fmt"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/deadline"
)

// ErrUnfenced refuses a command that a write in doubt could still overtake.
var ErrUnfenced = kv.NewError(kv.Unavailable, "TRYAGAIN not executed, because an earlier write of this connection that got -TIMEOUT may still reach the shard")

// ErrBehindAbandoned refuses a write that the write of a client that has left could still overtake.
var ErrBehindAbandoned = kv.NewError(kv.Unavailable, "TRYAGAIN not executed, because an earlier write whose client has hung up may still reach the shard: see shardkv status")

// doubtReply is shared: nobody changes a reply's bytes.
var doubtReply = kv.CodedError(kv.InDoubt, "TIMEOUT no outcome within the client timeout; the write may or may not have been executed")

// Doubt is a batch with writes that were answered -TIMEOUT, and may yet take effect.
type Doubt struct{ queue *queue }

// Shard returns the shard of the batch.
func (d Doubt) Shard() shard.ID { return d.queue.shard }

// Fence says whether it has logged a later batch of the same queue in time. No copy of the
// batch in doubt can pass that.
func (d Doubt) Fence(until *deadline.Deadline) bool {
	set := d.queue.set
	c := set.Conn(until, Fences{}, func() error { return nil })
	c.pinned = d.queue
	var reply [1]kv.Reply
	c.Run([]kv.Command{emptyWrite(d.Shard(), set.dispatcher.Keys())}, []shard.ID{d.Shard()}, reply[:], Options{Admitted: true, Async: true})
	return reply[0].Kind == kv.Int
}

// emptyWrite returns a write to a shard that changes no key. Unlike a batch without commands,
// it tells by its reply whether a leader with a full disk has logged it.
func emptyWrite(s shard.ID, keys shard.Map) kv.Command {
	for i := 0; ; i++ {
		if key := fmt.Appendf(nil, "shardkv:fence:{%d}", i); keys.Of(key) == s { // the tag keeps it out of any family
			return kv.Command{Op: kv.OpPExpireAt, Args: [][]byte{key, []byte("1"), []byte("GT")}}
		}
	}
}
