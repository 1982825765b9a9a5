package admin

import (
	"context"
	"io"
	"maps"
	"testing"

	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/migrate/driver"
	"shardkv/node/peers/inspect"
)

func leaderWith(config uint64, shards ...inspect.Shard) []heldShards {
	return []heldShards{{"a", inspect.ShardReport{Config: config, Leading: true, Shards: shards}}}
}

// The one shard belongs to group N in config N, and config 3 is the newest.
func TestOutages(t *testing.T) {
	configOf := func(_ context.Context, num uint64) (shard.Config, error) {
		return shard.Config{Num: num, Owners: []shard.GID{shard.GID(num)}}, nil
	}
	newest, _ := configOf(t.Context(), 3)
	step := func(status migrate.Status, num uint64, peer shard.GID) []heldShards {
		return leaderWith(num, inspect.Shard{Status: status, Num: num, Peer: peer})
	}
	follower := step(migrate.Serving, 3, 0)
	follower[0].Leading = false
	for name, c := range map[string]struct {
		held   holdings
		blamed shard.GID
	}{
		"served, donor down":            {holdings{3: step(migrate.GCing, 3, 2)}, 0},
		"served by the donor":           {holdings{2: step(migrate.Leaving, 3, 3)}, 0},
		"in transit":                    {holdings{2: step(migrate.BePulling, 3, 3), 3: step(migrate.Pulling, 3, 2)}, 0},
		"moved between the two answers": {holdings{2: leaderWith(3), 3: leaderWith(2)}, 0},
		"owner without leader":          {holdings{3: follower}, 3},
		"frozen for a dead owner":       {holdings{2: step(migrate.BePulling, 3, 3)}, 3},
		"donor down":                    {holdings{3: step(migrate.Pulling, 3, 2)}, 2},
		"donor down, config not taken":  {holdings{3: leaderWith(2)}, 2},
		"donor's donor down":            {holdings{2: step(migrate.Pulling, 2, 1), 3: step(migrate.Pulling, 3, 2)}, 1},
	} {
		want := map[shard.ID]shard.GID{}
		if c.blamed != 0 {
			want[0] = c.blamed
		}
		if got := c.held.outages(t.Context(), newest, configOf); !maps.Equal(got, want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}

func TestPullIsNeverCompleteEarly(t *testing.T) {
	for _, known := range []bool{true, false} {
		m := moves{held: holdings{1: leaderWith(2, inspect.Shard{Status: migrate.BePulling, Bytes: 1000, SizeKnown: known}), 2: leaderWith(2)}}
		got := m.one(2, inspect.Shard{Status: migrate.Pulling, Peer: 1, Pull: &driver.Progress{Bytes: 1050}})
		if got.Bytes != 1050 || got.SizeUnknown == known || known && got.BytesTotal <= got.Bytes || !known && got.BytesTotal != 0 {
			t.Errorf("size known %v: %+v", known, got)
		}
	}
}

func TestGuessedProgressKeepsTheTotal(t *testing.T) {
	m := moves{held: holdings{1: leaderWith(2, inspect.Shard{Status: migrate.BePulling, Bytes: 1000, SizeKnown: true}), 2: leaderWith(2)}}
	got := m.one(2, inspect.Shard{Status: migrate.Pulling, Peer: 1, Inherited: 1, Pull: &driver.Progress{Bytes: 550}})
	if !got.ProgressUnknown || got.BytesTotal != 1000 || got.Bytes >= got.BytesTotal {
		t.Errorf("%+v", got)
	}
}

func TestRecoveredShardIsNotShownEmpty(t *testing.T) {
	held := holdings{1: leaderWith(1, inspect.Shard{Status: migrate.BePulling, Num: 2, Keys: 7, SizeKnown: true})}
	if got := held.size(1, 0); got.SizeKnown {
		t.Errorf("%+v", got)
	}
}

func TestMoveWithoutLeaders(t *testing.T) {
	m := moves{held: holdings{2: {{"a", inspect.ShardReport{Config: 2}}}}}
	if got := m.one(2, inspect.Shard{Status: migrate.Pulling, Peer: 1}); !got.AgeUnknown || !got.ProgressUnknown {
		t.Errorf("%+v", got)
	}
	for donor, want := range map[shard.GID]string{1: "group 1: none of its nodes answers", 2: "group 2: it has no leader"} {
		if got := m.chain(inspect.Shard{Peer: donor, Num: 2}, "dial errors", nil); got != want {
			t.Errorf("waits for %q, want %q", got, want)
		}
	}
}

func TestLeaderThatJustDiedIsGone(t *testing.T) {
	for err, want := range map[error]bool{nil: false, context.DeadlineExceeded: false, io.EOF: true} {
		ask := func(context.Context, string, shard.GID) (inspect.ShardReport, error) {
			return inspect.ShardReport{Leading: true}, err
		}
		if got := leaderGone(t.Context(), []string{"a"}, 1, ask); got != want {
			t.Errorf("%v: gone %v", err, got)
		}
	}
}
