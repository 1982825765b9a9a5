package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"shardkv/internal/backup"
	"shardkv/internal/diag"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/node/api"
	"shardkv/node/config"
	"shardkv/node/local/datadir"
	"shardkv/node/ops/admin"
)

// loneNode starts one node of a cluster of three.
func loneNode(t *testing.T) *Node {
	c := DevOptions{Nodes: 3, Groups: 1, Replicas: 3, Shards: 16, ClientPort: devPort(t)}.node(0, t.TempDir())
	n, err := Open(t.Context(), c, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

// If this fails, a script that looks for a config is told that there is none, while
// those who would know are only down.
func TestConfigThatNobodyCanTell(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	num := uint64(5)
	_, err := loneNode(t).admin.Config(ctx, &num)
	if e := new(api.Error); !errors.As(err, &e) || e.Status != http.StatusServiceUnavailable {
		t.Errorf("without a ctrler: %v", err)
	}
}

// If this fails, a balancer goes on sending clients to a node that closes.
func TestNotReadyWhileClosing(t *testing.T) {
	t.Parallel()
	n := loneNode(t)
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	if err := n.ready(); err == nil || err.Error() != "this node is shutting down" {
		t.Errorf("ready: %v", err)
	}
}

// If this fails, a new node that has only heard gossip answers for a cluster that it has not met.
func TestGossipAloneIsNotJoining(t *testing.T) {
	t.Parallel()
	n := loneNode(t)
	own := n.cfg.Cluster
	n.adopt(datadir.Cluster{ID: strings.Repeat("a", 32), Name: own.Name, Shards: own.Shards, Placement: own.Placement})
	if n.dir.Cluster().ID == "" {
		t.Fatal("the node has not taken the cluster's ID")
	}
	client := goredis.NewClient(&goredis.Options{Addr: n.cfg.Listen.Client, MaxRetries: -1})
	defer client.Close()
	err := client.Publish(t.Context(), "channel", "a").Err()
	if !goredis.HasErrorPrefix(err, "TRYAGAIN this node has not joined") {
		t.Errorf("PUBLISH: %v", err)
	}
	err = client.ConfigSet(t.Context(), "notify-keyspace-events", "").Err()
	if err == nil || !strings.Contains(err.Error(), "this node has not joined") {
		t.Errorf("CONFIG SET: %v", err)
	}

	refusals := map[string]error{}
	ctx := t.Context()
	user := n.users.Anonymous().User()
	_, refusals["cache set"] = n.caches.Change(ctx, settings.Cache{Size: 1 << 30}, true)
	_, refusals["recover"] = n.recovery.Recover(ctx, api.RecoverRequest{GID: 1})
	_, refusals["backup create"] = n.backups.Cut(ctx, backup.CutRequest{})
	_, refusals["restore of functions"] = n.backups.RestoreFunctions(ctx, backup.FunctionsRequest{})
	_, refusals["node remove"] = n.admin.RemoveNode(ctx, "other")
	_, refusals["migrations cancel"] = n.admin.CancelMoves(ctx)
	_, refusals["inspect"] = n.diagnostics.Inspect(ctx, user, 3, "key", "")
	_, refusals["space"] = n.diagnostics.Space(ctx, user, diag.SpaceQuery{})
	for command, err := range refusals {
		if err == nil || !strings.Contains(err.Error(), "this node has not joined") {
			t.Errorf("%s: %v", command, err)
		}
	}
}

// twoGroups starts a node that is a cluster of two groups by itself.
func twoGroups(t *testing.T) *Node {
	c := DevOptions{Nodes: 1, Groups: 2, Replicas: 1, Shards: 16, ClientPort: devPort(t)}.node(0, t.TempDir())
	n, err := openNode(t, c, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	await(t, "service", func() bool { return len(n.peers.Config().Groups) == 2 && n.allServing(t.Context()) })
	return n
}

// If this fails, status and locate show the config of before to whoever has just
// changed it.
func TestChangeIsSeenAtOnce(t *testing.T) {
	t.Parallel()
	n := twoGroups(t)
	for s := range 8 {
		to := 3 - n.peers.Config().Owners[s] // the other group
		done, err := n.admin.Change(t.Context(), api.Change{Verb: api.Move, Shard: s, To: uint32(to), RequestID: fmt.Sprint(s)})
		if err != nil {
			t.Fatal(err)
		}
		if c := n.peers.Config(); c.Num != done.ConfigNum || c.Owners[s] != to {
			t.Errorf("after config %d this node is at config %d", done.ConfigNum, c.Num)
		}
	}
}

// If this fails, verify says that a shard has no answer, and not who should have given it.
func TestVerifyNamesSilentGroups(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		n := twoGroups(t)
		other := gateway(t, n, func(c *config.Config) { c.Roles.Groups = []shard.GID{3} }, slog.New(slog.DiscardHandler))
		await(t, "third group", func() bool {
			return slices.Contains(n.peers.Config().Owners, 3) && n.peers.Registry().Groups[3].Epoch > 0 && n.allServing(t.Context())
		})
		if err := other.Close(); err != nil {
			t.Fatal(err)
		}
		if v, err := n.admin.Verify(t.Context()); err != nil || len(v.Unanswered) != 1 || !strings.HasPrefix(v.Unanswered[0], "group 3 on gateway") {
			t.Errorf("replicas of a group that does not answer: %q, %v", v.Unanswered, err)
		}
		if _, err := n.admin.Change(t.Context(), api.Change{Verb: api.Leave, GIDs: []uint32{3}, RequestID: "leave"}); err != nil {
			t.Fatal(err)
		}
		if v, err := n.admin.Verify(t.Context()); err != nil || len(v.Unanswered) > 0 {
			t.Errorf("a group that has left, and may have been stopped, is to answer: %q, %v", v.Unanswered, err)
		}
	})
}

// If this fails, whoever moves a shard away from a group that is down is not told that
// nobody serves it until that group is back.
func TestMoveFromGroupThatIsDown(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		n := twoGroups(t)
		donor := gateway(t, n, func(c *config.Config) { c.Roles.Groups = []shard.GID{3} }, slog.New(slog.DiscardHandler))
		await(t, "third group", func() bool { return slices.Contains(n.peers.Config().Owners, 3) && n.peers.Table().Leaders[3] != "" })
		if err := donor.Close(); err != nil {
			t.Fatal(err)
		}
		await(t, "news of its end", func() bool { return n.peers.Table().Leaders[3] == "" })
		s := slices.Index(n.peers.Config().Owners, 3)
		done, err := n.admin.Change(t.Context(), api.Change{Verb: api.Move, Shard: s, To: 1, RequestID: "move"})
		if err != nil {
			t.Fatal(err)
		}
		if len(done.Warnings) != 1 || !strings.HasPrefix(done.Warnings[0], "group 3 has no leader") {
			t.Errorf("warnings: %q", done.Warnings)
		}
	})
}

// If this fails, a change under a condition that cannot hold is made in a cluster
// without a config.
func TestNoConfigHasTheHighestNumber(t *testing.T) {
	expect := uint64(math.MaxUint64)
	_, err := new(admin.Service).Change(t.Context(), api.Change{Verb: api.Join, GIDs: []uint32{1}, Expect: &expect})
	if e := new(api.Error); !errors.As(err, &e) || e.Status != http.StatusConflict {
		t.Errorf("expected config %d: %v", expect, err)
	}
}

// gateway starts a node without a role that joins another one.
func gateway(t *testing.T, n *Node, edit func(*config.Config), log *slog.Logger) *Node {
	c := DevOptions{ClientPort: devPort(t)}.node(0, t.TempDir())
	c.Name, c.Roles, c.Gossip.Join, c.Cluster = "gateway", config.Roles{}, []string{n.cfg.Advertise.Gossip}, n.cfg.Cluster
	edit(&c)
	g, err := openNode(t, c, log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.Close() })
	return g
}

// If this fails, a node that is no ctrler waits for ever for a cluster that it cannot
// be of, and does not say why.
func TestGatewayNamesTheDifference(t *testing.T) {
	t.Parallel()
	g := gateway(t, loneNode(t), func(c *config.Config) { c.Cluster.Shards = 32 }, slog.New(slog.DiscardHandler))
	await(t, "reason", func() bool { return strings.HasSuffix(g.ready().Error(), "dev-0 has shards = 16, this node 32") })
}

// If this fails, other replica counts in the file of a node that is no ctrler are
// ignored without a word.
func TestGatewayWarnsOfReplicaCounts(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		log := &output{}
		gateway(t, twoGroups(t), func(c *config.Config) { c.Cluster.GroupReplicas = 5 }, slog.New(slog.NewTextHandler(log, nil)))
		await(t, "warning", func() bool { return log.has("the cluster has other replica counts") })
	})
}

// If this fails, keys expire early or late after a move between groups of one replica,
// and status has not said that their clocks differ.
func TestClocksOfSmallGroups(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := twoGroups(t)
		t.Setenv(offsetEnv, "1m")
		gateway(t, n, func(c *config.Config) { c.Roles.Groups = []shard.GID{3} }, slog.New(slog.DiscardHandler))
		await(t, "problem", func() bool {
			s := n.admin.Status(t.Context())
			s.Diagnose(time.Now())
			return slices.ContainsFunc(s.Problems, func(p string) bool { return strings.HasPrefix(p, "clocks are apart: that of gateway is") })
		})
	})
}

// A node whose own ctrler replica keeps the cluster from forming says so.
func TestWaitingNamesTheFault(t *testing.T) {
	t.Parallel()
	old := loneNode(t)
	if err := errors.Join(old.Close(), os.WriteFile(old.dir.Path("ctrler", "PROMISE"), []byte("damaged"), 0o600)); err != nil {
		t.Fatal(err)
	}
	n, err := Open(t.Context(), old.cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	await(t, "advice", func() bool { return strings.Contains(n.waiting(), "start it with an empty data directory") })
}
