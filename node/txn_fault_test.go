package node

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/migrate"
	"shardkv/node/api"
	"shardkv/node/config"
)

// orphan logs one step that sets key to 1, in a transaction whose coordinator is dead.
// other is a key of its home shard, or of its participant.
func orphan(t *testing.T, n *Node, kind txn.StepKind, origin uint64, key, other string) txn.ID {
	owners := n.peers.Config().Owners
	s := &txn.Step{
		Kind: kind, ID: txn.ID{Lane: shard.Lane{Origin: origin}, Seq: 1}, Stamp: n.clock.Now(),
		Shard: shard.Of([]byte(key), len(owners)), Home: shard.Of([]byte(other), len(owners)),
		Ops: []txn.Op{{Write: &kv.Write{Key: []byte(key), Value: kv.Value{Data: []byte("1")}}}},
	}
	if kind == txn.Commit {
		s.Home, s.Participants = s.Shard, []shard.ID{s.Home}
	}
	replies, err := n.replicas.Group(owners[s.Shard]).Execute(t.Context(), []machine.Batch{machine.StepBatch(s, false)})
	if err != nil {
		t.Fatal(err)
	}
	if final, err := replies[0].StepOutcome(false); !final || err != nil {
		t.Fatalf("%v: %v", replies[0].Code, err)
	}
	return s.ID
}

func TestDeadCoordinator(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		n := twoGroups(t)
		committed, home, undecided := keyOfGroup(n, 1, "committed"), keyOfGroup(n, 2, "home"), keyOfGroup(n, 1, "undecided")
		orphan(t, n, txn.Prepare, 1, committed, home)
		orphan(t, n, txn.Commit, 1, home, committed)
		orphan(t, n, txn.Prepare, 2, undecided, home)
		if keys, err := n.router.DBSize(t.Context(), nil); err == nil && keys != 2 {
			t.Errorf("DBSIZE counts %d keys", keys)
		}
		await(t, "recovery", func() bool { return len(n.ledRecords()) == 0 })
		newTxnClient(t, n).want("1 1 nil", "MGET %s %s %s", committed, home, undecided)
	})
}

func TestTransactionWithoutItsHome(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		n, quiet := twoGroups(t), slog.New(slog.DiscardHandler)
		lost := gateway(t, n, func(c *config.Config) { c.Roles.Groups = []shard.GID{3} }, quiet)
		hasty := gateway(t, n, func(c *config.Config) { c.Name, c.Client.Timeout = "hasty", 500*time.Millisecond }, quiet)
		await(t, "third group", func() bool {
			g := lost.replicas.Group(3)
			return g != nil && g.States()[migrate.Serving] > 0 && slices.Contains(n.peers.Config().Owners, 3) &&
				n.peers.Registry().Groups[3].Epoch > 0 && n.allServing(t.Context())
		})
		c, h := newTxnClient(t, n), newTxnClient(t, hasty)
		key, list, home := keyOfGroup(n, 1, "locked"), keyOfGroup(n, 2, "list"), keyOfGroup(n, 3, "home")
		await(t, "gateway", func() bool { return h.do("EXISTS %s %s %s", key, list, home) == "0" })
		if err := lost.Close(); err != nil {
			t.Fatal(err)
		}
		id := orphan(t, n, txn.Prepare, 1, key, home).String()

		h.want("TRYAGAIN", "GET %s", key)
		h.want("TRYAGAIN", "MGET %s %s", key, list)
		h.Do(t.Context(), []kv.Command{parseLine("INCR " + key), parseLine("LPUSH " + list + " same-call")}, h.opt)
		if _, err := h.Run(t.Context(), multi("LPUSH "+list+" transaction"), false); err == nil {
			t.Error("a transaction ran after a failed write of its pipeline")
		}
		h.want("TRYAGAIN", "LPUSH %s same-pipeline", list)
		if err := h.PipelineErr(); err != nil {
			t.Errorf("the next pipeline: %v", err)
		}
		c.want("OK 0", "SET {%s}neighbour 1; LLEN %s", key, list)

		names := func(what string) func(string) bool {
			return func(line string) bool { return strings.Contains(line, id) && strings.Contains(line, what) }
		}
		await(t, "stuck transaction in the status", func() bool { return slices.ContainsFunc(hasty.admin.Status(t.Context()).Problems, names("group 3")) })
		done, err := n.recovery.Abandon(t.Context(), api.RecoverRequest{GID: 3, AcceptDataLoss: true})
		if err != nil || !slices.ContainsFunc(done.MayLose, names("is missing")) {
			t.Fatalf("abandon: %q, %v", done.MayLose, err)
		}
		await(t, "rollback", func() bool { return len(n.ledRecords()) == 0 })
		c.want("nil", "GET %s", key)
	})
}

// While many shards wait for their move, a node has to find out for each that its old
// owner still serves it.
func TestTransactionOverManyMovingShards(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		quiet := slog.New(slog.DiscardHandler)
		n, err := openNode(t, DevOptions{Nodes: 1, Groups: 1, Replicas: 1, Shards: 256, ClientPort: devPort(t)}.node(0, t.TempDir()), quiet)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Close() })
		c, keys, pairs := newTxnClient(t, n), "", ""
		var ballast []string
		for i := range 1000 {
			ballast = append(ballast, fmt.Sprintf("SETRANGE ballast%d 20000 x", i))
			keys, pairs = fmt.Sprint(keys, " ", i), fmt.Sprint(pairs, " ", i, " ", i)
		}
		await(t, "service", func() bool { return n.allServing(t.Context()) })
		c.do("%s", strings.Join(ballast, ";"))
		gateway(t, n, func(c *config.Config) { c.Roles.Groups, c.Migration.PullRate = []shard.GID{2}, 64<<10 }, quiet)
		leaving := func() bool { return n.replicas.Group(1).States()[migrate.Leaving] > 50 }
		await(t, "moves", func() bool { return leaving() && n.peers.Table().Leaders[2] != "" })
		c.want("OK"+keys+" 1000", "MSET %s; MGET %s; DEL %[2]s", pairs, keys)
		if !leaving() {
			t.Error("the moves were over too soon")
		}
	})
}
