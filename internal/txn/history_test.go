package txn

import (
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

func TestHistory(t *testing.T) {
	h, ops := NewHistory(1), []Op{{Key: kv.Key{Name: "a"}}}
	m := shard.Map{Shards: 16}
	before, snapshot := h.End(), h
	h.Add(kv.Hash48([]byte("a")))
	after := h.End()
	for _, remembered := range []bool{true, false} {
		for i := range uint64(historyChunk) {
			h.Add(i)
		}
		if h.Unchanged(before, m, ops, false) || h.Unchanged(after, m, ops, false) != remembered {
			t.Errorf("wrong after %d writes", h.End().Writes)
		}
	}
	if !snapshot.Unchanged(before, m, ops, false) || snapshot.Unchanged(after, m, ops, false) || snapshot.Unchanged(Position{Replica: 2}, m, ops, false) {
		t.Error("a snapshot must vouch for its own past only")
	}
	end := h.End()
	own := ops[0].Shard(m)
	h.AddShard((own + 1) % 16)
	if !h.Unchanged(end, m, ops, false) {
		t.Error("another shard has invalidated a read")
	}
	h.AddShard(own)
	if h.Unchanged(end, m, ops, false) || !h.Unchanged(h.End(), m, ops, false) {
		t.Error("a shard must invalidate the earlier reads of its keys, and only those")
	}
}
