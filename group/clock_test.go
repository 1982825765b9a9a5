package group

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// A batch in doubt gets the outcome of its first copy, whatever the clocks do in between.
func TestRefusedExpiryInDoubt(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "v")
	g := w.leader(1)
	_, view, _ := g.Published()
	key, past := []byte("k"), strconv.AppendInt(nil, view.Clock()-1000, 10)
	execute := func(seq uint64, skew time.Duration) []kv.Reply {
		w.mu.Lock()
		w.skew[nodeID("a")] = skew.Milliseconds()
		w.mu.Unlock()
		replies, err := g.Execute(t.Context(), []machine.Batch{{
			Lane: shard.Lane{Origin: 2}, Seq: seq, Shard: shard.Of(key, testShards), Stamp: view.Clock(), InDoubt: true,
			Commands: []kv.Command{{Op: kv.OpPExpireAt, Args: [][]byte{key, past}}, {Op: kv.OpIncr, Args: [][]byte{key}}},
		}})
		must(t, err)
		return replies[0].Replies
	}
	for _, skew := range []time.Duration{0, -time.Hour} {
		if got := execute(1, skew); got[0].Int != 1 || got[1].Int != 1 {
			t.Errorf("an executed batch, with the clock off by %v: %v", skew, got)
		}
	}
	for _, skew := range []time.Duration{-time.Hour, -time.Hour, 0} {
		got := execute(2, skew)
		if got[0].Kind != kv.Error || got[1].Int != 2 || skew != 0 && !strings.Contains(string(got[0].Data), "log time") {
			t.Errorf("a refused expiry, with the clock off by %v: %v", skew, got)
		}
	}
}
