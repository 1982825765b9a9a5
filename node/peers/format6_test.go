package peers

import (
	"context"
	"testing"
	"testing/synctest"

	"shardkv/group"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/transport"
	"shardkv/node/peers/rpc"
)

// recordingNet keeps the last request instead of sending it.
type recordingNet struct {
	rpc.Network
	sent []byte
}

func (n *recordingNet) Ask(_ context.Context, _ string, k transport.Kind, req []byte) ([]byte, error) {
	n.sent = append([]byte{byte(k)}, req...)
	return nil, transport.ErrNotSent
}

func TestVersion6WalkIsUnchanged(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		node := r.nodes["a"]
		recorder := &recordingNet{Network: node.net}
		synctest.Wait()
		node.calls.Net = recorder
		walk := group.Walk{Shard: 3, Position: 4, Limit: 5, DB: 6, Type: "hash", Shards: 7, Pattern: "user:*"}
		_, _ = node.askWalk(t.Context(), "b", 2, walk) // Nobody answers.
		formattest.Bytes(t, recorder.sent, "\x89\x01\x02\x03\x04\x05\x00\x06\x04hash\x00\a\x00\x00\x06user:*")
	}, "a")
}
