package group

import (
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wave"
)

// If this fails, a leader goes on with a long list of slow reads whose client has left.
func TestSlowReadsEndTheirMessage(t *testing.T) {
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "")
	read := Read{shard.Of([]byte("k"), testShards), command(t, "XINFO CONSUMERS k g")} // it is not fast
	replies, err := w.leader(1).read(slices.Repeat([]Read{read}, 20), new(wave.Request), new(wave.Answer), func() int64 {
		<-time.After(readSlice)
		return 0
	})
	if err != nil || len(replies) != 1 {
		t.Errorf("%d replies, %v", len(replies), err)
	}
}

// If this fails, small reads wait while the leader finds out again and again that others are large.
func TestReadsBehindALargeOneAreCutShort(t *testing.T) {
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "large", strings.Repeat("v", int(kv.SmallRoom)))
	w.do(1, 2, "SET", "medium", strings.Repeat("v", int(kv.SmallRoom)/2))
	w.do(1, 3, "SET", "small", "v")
	var reads []Read
	for _, key := range []string{"medium", "large", "large", "medium", "small"} {
		reads = append(reads, Read{shard.Of([]byte(key), testShards), command(t, "GET "+key)})
		reads[len(reads)-1].Command.Room = kv.SmallRoom
	}
	replies, err := w.leader(1).read(reads, new(wave.Request), new(wave.Answer), func() int64 { return 0 })
	var codes []machine.Code
	for _, r := range replies {
		codes = append(codes, r.Code)
	}
	if want := []machine.Code{machine.OK, machine.Throttled, machine.Throttled, machine.Throttled, machine.OK}; err != nil || !slices.Equal(codes, want) {
		t.Errorf("got %v, %v", codes, err)
	}
}
