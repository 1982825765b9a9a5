package backups

import (
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/standby"
	"shardkv/node/peers/topology"
)

// If this fails, SCAN returns the keys of a deposed group while another group waits for its confirmation.
func TestOnlyUnconfirmedGroupsRefuseWalksThemselves(t *testing.T) {
	open := topology.Replica{}
	unconfirmed := topology.Replica{Closed: true, Point: standby.UnconfirmedTime}
	deposed := topology.Replica{Closed: true}
	following := topology.Replica{Closed: true, Point: 1000}
	for _, c := range []struct {
		first, second topology.Replica
		want          bool
	}{{unconfirmed, unconfirmed, true}, {unconfirmed, open, true}, {unconfirmed, deposed, false}, {following, unconfirmed, false}, {open, open, false}} {
		table := &topology.Table{Holders: map[shard.GID][]topology.Held{1: {{Replica: c.first}}, 2: {{Replica: c.second}}}}
		if got := onlyUnconfirmed(table); got != c.want {
			t.Errorf("%+v and %+v: got %v", c.first, c.second, got)
		}
	}
}
