package admin

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/peers/inspect"
)

// The one shard belongs to the groups 1, 3, 3, 4 and 1 in the configs 1 to 5.
func TestQueuedMoves(t *testing.T) {
	owners := []shard.GID{0, 1, 3, 3, 4, 1}
	configOf := func(_ context.Context, num uint64) (shard.Config, error) {
		return shard.Config{Num: num, Owners: owners[num : num+1]}, nil
	}
	newest, _ := configOf(t.Context(), 5)
	serving := inspect.Shard{Status: migrate.Serving}
	leaving := inspect.Shard{Status: migrate.Leaving, Num: 4, Peer: 4}
	other := inspect.Shard{Shard: 7, Status: migrate.Leaving, Num: 1, Peer: 2}
	for name, c := range map[string]struct {
		held holdings
		want []string
	}{
		"at rest": {holdings{1: leaderWith(5, serving), 3: leaderWith(2)}, nil},
		"only the next of several": {
			holdings{1: leaderWith(1, serving), 3: leaderWith(1, other), 4: leaderWith(1)},
			[]string{"1 to 3 at 2: group 3: still at config 1, until shard 7 has moved"},
		},
		"the donor has taken the config": {
			holdings{3: leaderWith(4, leaving), 4: leaderWith(3)},
			[]string{"3 to 4 at 4: group 4: still at config 3"},
		},
		"behind one that has begun": {
			holdings{1: leaderWith(3), 3: leaderWith(4, leaving), 4: leaderWith(4, inspect.Shard{Status: migrate.Pulling, Num: 4, Peer: 3})},
			[]string{"3 to 4 at 4: its turn", "4 to 1 at 5: group 1: still at config 3"},
		},
		"the recipient is down": {
			holdings{3: leaderWith(4, leaving)},
			[]string{"3 to 4 at 4: a leader of group 4", "4 to 1 at 5: a leader of group 1"},
		},
		"frozen by a recovery": {holdings{3: leaderWith(3, inspect.Shard{Status: migrate.BePulling, Num: 4})}, nil},
	} {
		w := work{held: c.held, moves: new(Service).migrations(c.held)}
		var got []string
		for _, m := range w.withQueued(t.Context(), newest, configOf) {
			if m.Shard == 0 {
				got = append(got, fmt.Sprintf("%d to %d at %d: %s", m.From, m.To, m.ConfigNum, m.WaitsFor))
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
