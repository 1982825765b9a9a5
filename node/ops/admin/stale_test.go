package admin

import (
	"context"
	"strings"
	"testing"
	"time"

	"shardkv/group"
	"shardkv/internal/adminapi"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/peertest"
	"shardkv/internal/version"
	"shardkv/migrate"
	"shardkv/node/api"
	"shardkv/node/local/datadir"
	"shardkv/node/peers/control"
	"shardkv/node/peers/peercall"
)

type identity string

func (id identity) Node() string             { return string(id) }
func (id identity) Cluster() datadir.Cluster { return datadir.Cluster{ID: "id"} }

// beforeReports runs f on a node of group 1 that has heard nothing since the groups formed.
func beforeReports(t *testing.T, f func(*testing.T, *peertest.Cluster, *Service)) {
	peertest.Run(t, func(t *testing.T, c *peertest.Cluster) {
		a := &Service{id: identity("04"), peers: c.Nodes["04"].Peers, version: func() version.Cluster { return version.Latest }}
		a.net = peercall.WithLoopback("04", c.Nodes["04"].Net)
		a.ServeWarnings(func() []string { return nil })
		noneTorn := func(context.Context, string, share) (adminapi.Torn, error) { return adminapi.Torn{}, nil }
		tornKeysCall.Handle(a.net, noneTorn)
		for id, n := range c.Nodes {
			if id != "04" {
				tornKeysCall.Handle(n.Net, noneTorn)
			}
		}
		a.cfg.Name, a.cfg.Cluster.Shards, a.cfg.Roles.Groups = "host-04", peertest.Shards, []shard.GID{1}
		if table := a.peers.Table(); len(table.Holders[3]) > 0 || table.Config.Num > 0 {
			t.Fatalf("the table is not out of date: %+v", table)
		}
		f(t, c, a)
	})
}

func TestShardsBeforeReports(t *testing.T) {
	beforeReports(t, func(t *testing.T, c *peertest.Cluster, a *Service) {
		list, err := a.Shards(c.Ctx)
		if err != nil || len(list) != peertest.Shards {
			t.Fatalf("%+v, %v", list, err)
		}
		for _, s := range list {
			if len(s.Replicas) != 3 || s.Unserved || s.Keys != 1 {
				t.Errorf("%+v", s)
			}
		}
		if slots := a.UnservedSlots(c.Ctx); slots > 0 {
			t.Errorf("%d slots are not served", slots)
		}
	})
}

// `groups`, `members` and `--wait` read the status too.
func TestStatusBeforeReports(t *testing.T) {
	beforeReports(t, func(t *testing.T, c *peertest.Cluster, a *Service) {
		s := a.Status(c.Ctx)
		if s.Config.Num != 1 || len(s.Groups) != 3 || len(s.Problems) > 0 {
			t.Errorf("%+v", s)
		}
		for _, g := range s.Groups {
			if g.Leader == "" || !g.InConfig || g.ConfigNum != 1 || g.States.Serving != 2 || g.Keys != 2 {
				t.Errorf("%+v", g)
			}
		}
	})
}

func TestStatusListsAGroupThatGossipLacks(t *testing.T) {
	beforeReports(t, func(t *testing.T, c *peertest.Cluster, a *Service) {
		c.Unheard("09", "10", "11")
		if s := a.Status(c.Ctx); len(s.Groups) != 3 || !s.Groups[2].InConfig || s.Groups[2].Unserved != 2 {
			t.Errorf("%+v", s.Groups)
		}
	})
}

func TestLocateBeforeReports(t *testing.T) {
	beforeReports(t, func(t *testing.T, c *peertest.Cluster, a *Service) {
		at, err := a.Locate(c.Ctx, []byte("a"))
		if err != nil || at.Shard != 5 || at.GID != 3 || at.Leader != "host-09" || at.State != "serving" {
			t.Errorf("%+v, %v", at, err)
		}
	})
}

func TestChangeWarnsOfNoDonorBeforeReports(t *testing.T) {
	beforeReports(t, func(t *testing.T, c *peertest.Cluster, a *Service) {
		leave := control.Change{Verb: control.Leave, GIDs: []shard.GID{3}}
		if lines := a.quorumWarnings(c.Ctx, leave, control.Changed{}, nil); len(lines) > 0 {
			t.Errorf("its leader answers: %q", lines)
		}
		c.Nodes["09"].Net.Close()
		if lines := a.quorumWarnings(c.Ctx, leave, control.Changed{}, nil); len(lines) != 1 {
			t.Errorf("its leader has stopped: %q", lines)
		}
	})
}

func TestVerifyBeforeReports(t *testing.T) {
	for name, want := range map[string]struct {
		unheard []string
		ok      bool
		shards  int
	}{
		"all nodes known":        {ok: true, shards: peertest.Shards},
		"gossip lacks a group":   {unheard: []string{"09", "10", "11"}, shards: peertest.Shards},
		"gossip lacks everybody": {unheard: strings.Fields("00 01 02 03 05 06 07 08 09 10 11")},
	} {
		beforeReports(t, func(t *testing.T, c *peertest.Cluster, a *Service) {
			c.Unheard(want.unheard...)
			v, err := a.Verify(c.Ctx)
			if v.OK != want.ok || len(v.Shards) != want.shards || (err == nil) != (want.shards > 0) || err == nil && v.OK != (len(v.Unanswered) == 0) {
				t.Errorf("%s: %+v, %v", name, v, err)
			}
		})
	}
}

// Shard 0 moves from group 1 to group 2.
func TestVerifyNeedsBothEndsOfAMove(t *testing.T) {
	copyOf := func(s migrate.Status) []group.ShardHash { return []group.ShardHash{{Status: s}} }
	for name, c := range map[string]struct {
		held     map[shard.GID][]group.ShardHash
		compared bool
	}{
		"both answer":           {map[shard.GID][]group.ShardHash{1: copyOf(migrate.Leaving), 2: copyOf(migrate.Pulling)}, true},
		"silent donor":          {map[shard.GID][]group.ShardHash{2: copyOf(migrate.Pulling)}, false},
		"silent recipient":      {map[shard.GID][]group.ShardHash{1: copyOf(migrate.BePulling)}, false},
		"stopped after the end": {map[shard.GID][]group.ShardHash{2: copyOf(migrate.Serving)}, true},
	} {
		if rows := uncompared(shard.Config{Owners: []shard.GID{2}}, []shard.GID{1, 2}, c.held); (len(rows) == 0) != c.compared {
			t.Errorf("%s: %+v", name, rows)
		}
	}
}

func TestLeaveBeforeReports(t *testing.T) {
	beforeReports(t, func(t *testing.T, c *peertest.Cluster, a *Service) {
		if plan, err := a.PlanLeave(c.Ctx); err != nil || len(plan.servers) != 1 {
			t.Errorf("its group is whole: %+v, %v", plan, err)
		}
		c.Nodes["05"].Net.Close()
		if _, err := a.PlanLeave(c.Ctx); err == nil || !strings.Contains(err.Error(), "live majority") {
			t.Errorf("another voter has just stopped: %v", err)
		}
	})
}

// The ctrler knows the node, and this node's gossip will in a moment.
func TestRemoveSparesANodeThatHasJustJoined(t *testing.T) {
	beforeReports(t, func(t *testing.T, c *peertest.Cluster, a *Service) {
		c.Unheard("10")
		time.AfterFunc(time.Second, func() { c.Unheard() })
		ctx, cancel := context.WithTimeout(c.Ctx, api.StatusBudget+removeGrace)
		defer cancel()
		if ids, err := a.awaitDead(ctx, "host-10"); err == nil || !strings.Contains(err.Error(), "is alive") {
			t.Errorf("%v, %v", ids, err)
		}
		<-time.After(time.Second)
	})
}
