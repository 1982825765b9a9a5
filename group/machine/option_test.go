package machine_test

import (
	"bytes"
	"errors"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
)

// If this fails, a replica applies as a syntax error what a newer release acknowledged.
func TestUnknownOptionStopsTheEntry(t *testing.T) {
	g := oneShard(1)
	g.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1)))
	incr := kv.Command{Op: kv.OpIncr, Args: [][]byte{[]byte("n")}}
	newer := kv.Command{Op: kv.OpSet, Args: bytes.Fields([]byte("k v IFEQ old"))}
	b := machine.Batch{Lane: shard.Lane{Origin: 1, Num: 1}, Seq: 1, Stamp: 1000, Commands: []kv.Command{incr, newer}}
	if _, err := g.machine.Apply(g.rows, machine.EncodeBatches(1000, [][]byte{b.Append(nil)})); !errors.Is(err, version.ErrUnknown) {
		t.Fatalf("got %v, want ErrUnknown", err)
	}
	if n := g.execute(2, 1, 1000, incr).Replies[0].Replies[0].Int; n != 1 {
		t.Errorf("the counter is %d: a part of the entry was applied", n)
	}
}
