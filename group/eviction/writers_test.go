package eviction

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"shardkv/group/machine"
	"shardkv/group/publish"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/internal/version"
)

// smallCache returns a leader's evictor, and three batches that each need an entry of their own.
func smallCache() (*Evictor, []machine.EncodedBatch) {
	config := shard.Config{Num: 1, Owners: []shard.GID{1}, Groups: map[shard.GID]shard.Group{1: {Epoch: 1}}}
	m := machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(1)})
	rows := new(sim.Rows)
	m.Step(rows, machine.EncodeConfigs(1, config))
	m.Step(rows, machine.EncodeUpgrade(1, version.Latest))
	m.Step(rows, machine.EncodeCaches(1, settings.Caches{}.With(settings.Cache{Size: 1000}, 1).With(settings.Cache{DB: 2, Size: 1000}, 2)))
	e := New(nil, new(publish.Publisher))
	e.published.Publish(m, 3, true)
	e.term.Store(new(term))
	return e, slices.Repeat([]machine.EncodedBatch{{Weight: 100, Grows: kv.DBSetOf(0)}}, 3)
}

func TestAdmitLeavesOtherCallersRepliesAlone(t *testing.T) {
	e, batches := smallCache()
	var entries [][]machine.BatchReply
	replies, err := e.Admit(t.Context(), batches, func(_ context.Context, part []machine.EncodedBatch) ([]machine.BatchReply, error) {
		entry := []machine.BatchReply{{Clock: int64(len(entries))}, {Code: machine.Fenced}}
		entries = append(entries, entry)
		return entry[:len(part)], nil
	})
	if err != nil || len(replies) != 3 || len(entries) != 3 {
		t.Fatalf("%d replies from %d entries, %v", len(replies), len(entries), err)
	}
	for i, entry := range entries {
		if replies[i].Clock != int64(i) || entry[1].Code != machine.Fenced {
			t.Errorf("entry %d: this caller has %+v, and the other %+v", i, replies[i], entry[1])
		}
	}
}

func TestAdmitIsInDoubtOnceAnEntryIsLogged(t *testing.T) {
	for logged := range 3 {
		e, batches := smallCache()
		left := logged
		_, err := e.Admit(t.Context(), batches, func(context.Context, []machine.EncodedBatch) ([]machine.BatchReply, error) {
			if left == 0 {
				return nil, consensus.ErrNotLeader
			}
			left--
			return make([]machine.BatchReply, 1), nil
		})
		if errors.Is(err, consensus.ErrNotLeader) != (logged == 0) || errors.Is(err, consensus.ErrInDoubt) != (logged > 0) {
			t.Errorf("after %d entries: %v", logged, err)
		}
	}
}

func TestCachesDoNotShareAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, batches := smallCache()
		go e.Admit(t.Context(), batches, func(ctx context.Context, _ []machine.EncodedBatch) ([]machine.BatchReply, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		synctest.Wait()
		other := []machine.EncodedBatch{{Weight: 100, Grows: kv.DBSetOf(2)}}
		replies, err := e.Admit(t.Context(), other, func(context.Context, []machine.EncodedBatch) ([]machine.BatchReply, error) {
			return make([]machine.BatchReply, 1), nil
		})
		if len(replies) != 1 {
			t.Error(err)
		}
	})
}

func TestCopyAndMoveNeedRoomAtTheirDestination(t *testing.T) {
	e, _ := smallCache()
	for _, tc := range []struct {
		db    uint8
		line  string
		waits bool
	}{
		{1, "COPY a a DB 0", true},
		{1, "MOVE a 0", true},
		{0, "COPY a b", true},
		{0, "COPY a a DB 1", false},
		{0, "MOVE a 1", false},
		{0, "DEL a", false},
	} {
		cmd, err := kv.Parse(bytes.Fields([]byte(tc.line)))
		if err != nil {
			t.Fatal(err)
		}
		cmd.DB = tc.db
		batches, err := machine.SplitBatches(machine.AppendBatches(nil, []machine.Batch{{Seq: 1, Commands: []kv.Command{cmd}}}))
		if waits := len(e.firstPart(batches).needs) > 0; err != nil || waits != tc.waits {
			t.Errorf("%s in database %d: waits is %v (%v)", tc.line, tc.db, waits, err)
		}
	}
}
