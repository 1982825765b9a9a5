package placement_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// Group 2 dies while group 1 hands it shard 0. Every step goes through the
// encodings of the log and of the rows.
func TestAbandonAndRepair(t *testing.T) {
	s, rows := placement.New(), &sim.Rows{}
	do := func(c placement.Command, refusal string) {
		t.Helper()
		c, err := placement.ReadCommand(c.Append(nil))
		if err != nil {
			t.Fatal(err)
		}
		_, reply := s.Step(rows, c)
		if got := reply.Refused; (got == nil) != (refusal == "") || got != nil && !strings.Contains(got.Text, refusal) {
			t.Fatalf("%s: refusal %v, want %q", c.Kind(), got, refusal)
		}
		if s, err = placement.Load(rows); err != nil {
			t.Fatal(err)
		}
	}
	create := func(gid shard.GID, epoch uint64) placement.Command {
		return placement.CreateGroup{GID: gid, Epoch: epoch, Servers: []string{"one"}}
	}
	do(placement.CreateCluster{Cluster: placement.Cluster{ID: "id", Name: "test", Shards: 2, Placement: placement.Balanced, CtrlerReplicas: 1, GroupReplicas: 1}}, "")
	do(create(1, 1), "")
	do(create(2, 1), "")
	do(placement.Join{Assents: []placement.Assent{{GID: 1, Epoch: 1}, {GID: 2, Epoch: 1}}}, "")
	do(placement.Move{Shard: 0, GID: 2}, "")

	do(placement.Abandon{GID: 2}, "upgrade finalize")
	do(placement.Upgrade{To: version.V2}, "")
	if plan, missing, _ := s.PlanAbandon(2, nil); len(plan.Empty) != 2 || !slices.Equal(missing, []shard.GID{1}) {
		t.Errorf("while group 1 is silent the plan loses %v and waits for %v", plan.Empty, missing)
	}
	do(placement.Abandon{GID: 3}, "no group 3")
	do(placement.Abandon{GID: 2}, "")
	do(placement.Abandon{GID: 2}, "")
	do(placement.Abandon{GID: 1}, "join another one first")
	do(placement.Join{Assents: []placement.Assent{{GID: 2, Epoch: 1, Config: 3}}}, "was abandoned")
	do(create(2, 2), "not yet repaired")

	donor := []migrate.Inventory{{GID: 1, Epoch: 1, Config: 2, Copies: []migrate.Copy{{Shard: 0, Owned: 1, Frozen: true, Peer: 2}}}}
	do(placement.Repair{Groups: donor}, "group 1 may hold shards")
	donor[0].PausedAt, donor[0].Generation = 3, 1
	do(placement.Progress{Groups: []migrate.Inventory{{GID: 1, Epoch: 1, Repair: migrate.Repair{Generation: 2}}}}, "")
	do(placement.Repair{Groups: donor}, "group 1 may hold shards")
	donor[0].Generation = 2
	do(placement.Repair{Groups: donor}, "")

	want := placement.Repaired{Num: 4, Empty: []shard.ID{1}, Stale: []shard.ID{0}}
	if !reflect.DeepEqual(s.LastRepair(), want) || s.NeedsRepair(donor) || !slices.Equal(s.Newest().Owners, []shard.GID{1, 1}) {
		t.Errorf("repair %+v with config %+v, want %+v", s.LastRepair(), s.Newest(), want)
	}
	do(create(2, 2), "")
	do(placement.Join{Assents: []placement.Assent{{GID: 2, Epoch: 2, Config: 4}}}, "")
}
