package catalog

import (
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/feed"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
	"shardkv/membership"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/host"
	"shardkv/node/peers/topology"
)

// If this fails, status shows the id of a disk that is gone instead of its host.
func TestNamesOfWipedDisks(t *testing.T) {
	directory := topology.NewDirectory("a", func() []membership.Member { return []membership.Member{{Node: "a", Name: "name-a"}} })
	c := NewRegistryCache(&calls.Caller{Directory: directory, Host: noCtrler{}})
	c.now = Registry{At: 1, Names: map[string]string{"gone": "host-g"}}
	for id, want := range map[string]string{"gone": "host-g", "a": "name-a", "x": ""} {
		if got := c.Name(id); got != want {
			t.Errorf("%s goes by %q", id, got)
		}
	}
}

type noCtrler struct{ host.Local }

func (noCtrler) Ctrler() (host.Ctrler, bool) { return nil, false }

func TestRegistryTravels(t *testing.T) {
	g := Registry{
		At: 9, Cluster: placement.Cluster{ID: "c1", Name: "prod", Shards: 8, Placement: placement.Balanced, CtrlerReplicas: 3, GroupReplicas: 3},
		Groups: map[shard.GID]placement.Group{1: {Epoch: 2, Servers: []string{"a.1", "b.1"}, Base: 4}},
		Names:  map[string]string{"a": "host-a"},
		Layout: layout.Layout{Num: 3, Groups: map[shard.GID][]string{1: {"host-a"}}},
		Feeds:  feed.List{Num: 5}, // without the parts before it
	}
	r := wire.NewReader(g.append(nil))
	if got := readRegistry(r); r.Close() != nil || got.At != 9 || got.Cluster != g.Cluster || got.Groups[1].Base != 4 || got.Names["a"] != "host-a" {
		t.Errorf("%+v, %v", got, r.Err())
	} else if len(got.Layout.Assigned("host-a")) != 1 || got.Feeds.Num != 5 {
		t.Errorf("layout %+v, feeds %+v", got.Layout, got.Feeds)
	}
}
