package coordinator

import (
	"context"
	"errors"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// ErrNotForwarded says that a transaction has not taken effect elsewhere and never will. Its client's node runs it.
var ErrNotForwarded = errors.New("TRYAGAIN the transaction was not forwarded")

// ErrLeaderOverloaded is ErrNotForwarded for a transaction that has had no turn at its leader.
var ErrLeaderOverloaded = errors.New("TRYAGAIN the leader is overloaded")

// Forward asks a node to run a transaction with a receipt, and returns the body's reply. Its errors
// are ErrNotForwarded, ErrLeaderOverloaded, txn.ErrInDoubt, and those of the network.
type Forward func(ctx context.Context, node string, receipt txn.Receipt) ([]byte, error)

// Forwarder has the transactions of one client connection run by the leader of their keys. There
// they need no network to read, and share one queue with those of all other nodes.
type Forwarder interface {
	// Forwards says whether one group serves all keys, and another node leads it.
	Forwards(keys []kv.Key) bool
	// SpansGroups says whether several groups serve some keys.
	SpansGroups(keys []kv.Key) bool
	// Forward asks the leader of the first key. It returns the reply of a transaction that has taken
	// effect once, or ErrNotForwarded, or errors as Session.Run.
	// While it is in doubt, the connection can use no shard.
	Forward(ctx context.Context, keys []kv.Key, ask Forward) ([]byte, error)
	// ForwardConfined is Forward for a Request that is Confined, and so leaves other shards usable.
	ForwardConfined(ctx context.Context, keys []kv.Key, ask Forward) ([]byte, error)
}

// smallReceipt is the size up to which a reply is not worth a step that drops it.
const smallReceipt = 512

// NewReceipt returns the receipt for a transaction in a shard. EndReceipt must follow. It does not
// wait for a free lane, since one stalled group may hold them all.
func (c *Coordinator) NewReceipt(s shard.ID, logTime int64) (r txn.Receipt, ok bool) {
	id, ok := c.receiptLanes.take(c.origin, s)
	return txn.Receipt{ID: id, Shard: s, Stamp: logTime}, ok
}

// EndReceipt frees the lane of a receipt whose outcome is known or given up.
func (c *Coordinator) EndReceipt(r txn.Receipt, reply []byte) {
	if len(reply) > smallReceipt {
		c.DropReply(r.ID, r.Shard)
	}
	c.receiptLanes.put(r.ID, r.Shard)
}
