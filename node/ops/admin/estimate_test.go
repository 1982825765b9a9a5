package admin

import (
	"testing"
	"time"

	"shardkv/ctrler/planner"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
	"shardkv/node/api"
	"shardkv/node/peers/inspect"
	"shardkv/node/peers/topology"
)

func sameName(node string) string { return node }

// oneGroup has a group of one shard whose voters are a, b and c. Each letter of up is a host that answers.
func oneGroup(up string) planner.Input {
	in := planner.Input{Version: version.Latest, Replicas: 3, Shards: []planner.Load{{Bytes: 1}}, Timing: planner.Timing{ReplaceAfter: 300_000}}
	in.Config = shard.Config{Num: 1, Owners: []shard.GID{1001}, Groups: map[shard.GID]shard.Group{1001: {}}}
	in.Layout.Groups = map[shard.GID][]string{1001: {"a", "b", "c"}}
	in.Layout.Hosts = map[string]layout.Host{"c": {ID: "c", Auto: true, Weight: 1, MaxReplicas: 8}}
	for _, letter := range up {
		name := string(letter)
		in.Hosts = append(in.Hosts, planner.Host{Name: name, Free: 1 << 40, Host: layout.Host{ID: name, Auto: true, Weight: 1, MaxReplicas: 8}})
	}
	members := []planner.Member{{Host: "a", Voter: true, Live: true}, {Host: "b", Voter: true, Live: true}, {Host: "c", Voter: true}}
	in.Groups = []planner.Group{{GID: 1001, Voters: 3, Led: true, Settled: true, Members: members}}
	return in
}

// ledByA is a group with a shard of 1000 bytes in each of these states.
func ledByA(config uint64, states ...migrate.Status) []heldShards {
	report := inspect.ShardReport{Leading: true, Config: config, Shards: make([]inspect.Shard, len(states))}
	for id, status := range states {
		h := &report.Shards[id]
		h.Shard, h.Status, h.Bytes = shard.ID(id), status, 1000
	}
	return []heldShards{{"a", report}}
}

func TestBytesLeftCountsMovesThatHaveNotBegun(t *testing.T) {
	w := work{
		held:  holdings{1: ledByA(2, migrate.Leaving, migrate.Serving, migrate.Serving), 2: ledByA(2, migrate.Pulling)},
		moves: []api.Migration{{ConfigNum: 2, Bytes: 900, BytesTotal: 1000, BytesPerSecond: 100}},
	}
	left := w.bytesLeft(shard.Config{Num: 3, Owners: []shard.GID{2, 2, 1}}, sameName)
	if left != (amount{Shards: 1100}) || w.secondsLeft(left) != 11 {
		t.Errorf("%d bytes in %d s, want 1100 in 11", left, w.secondsLeft(left))
	}
	w.plan.steps = planSteps([]planner.Step{{Kind: planner.MoveShards}})
	if seconds := w.secondsLeft(left); seconds != 0 {
		t.Errorf("%d s for a plan whose rate is not measured yet", seconds)
	}
}

func TestBytesLeftFollowsTheCopyOfAReplica(t *testing.T) {
	in := oneGroup("abd")
	in.Layout.Groups[1001] = []string{"a", "b", "d"}
	w := work{held: holdings{1001: ledByA(1, migrate.Serving)}, plan: planning{input: in, steps: planSteps(planner.Next(in).Steps)}}
	for stored, want := range map[int64]int64{0: 1000, 100: 750, 500: 10} {
		w.usage = map[string]usage{"a": {Stored: map[shard.GID]int64{1001: 400}, Rate: amount{1, 10}}, "d": {Stored: map[shard.GID]int64{1001: stored}}}
		if left := w.bytesLeft(in.Config, sameName); left != (amount{Replicas: want}) || w.secondsLeft(left) != want/10 {
			t.Errorf("with %d of 400 bytes stored: %d left in %d s, want %d", stored, left, w.secondsLeft(left), want)
		}
	}
	w.usage = map[string]usage{"a": {Stored: map[shard.GID]int64{1001: 1 << 30}}, "d": {Stored: map[shard.GID]int64{1001: 1000}}}
	if left := w.bytesLeft(in.Config, sameName); left.Replicas != 750 {
		t.Errorf("%d left if the leader's files are mostly deleted rows, want 750", left)
	}
}

func TestReplacementNeedsAnotherHost(t *testing.T) {
	for up, want := range map[string]int64{"abd": 200, "ab": 0} {
		in := oneGroup(up)
		in.Memory = planner.Next(in).Memory
		in.Now += 100_000
		if got := replacements(in, planner.Next(in).Memory)["c"]; got != want {
			t.Errorf("with %s up, c is replaced in %d s, want %d", up, got, want)
		}
	}
}

func TestMeter(t *testing.T) {
	var m meter
	for _, c := range []struct {
		name               string
		second, left, rate int64
	}{
		{"one sample", 0, 1000, 0},
		{"progress", 10, 800, 20},
		{"a pause", 20, 800, 10},
		{"the plan grows", 30, 5000, 0},
		{"progress again", 40, 4000, 100},
		{"it slows down", 50, 3700, 30},
		{"a stall", 65, 3700, 0},
		{"the end", 100, 0, 0},
		{"the next plan", 105, 1000, 0},
		{"it waits", 120, 1000, 0},
		{"noise", 122, 990, 0},
		{"it has begun", 124, 800, 50},
	} {
		now := time.Unix(c.second, 0)
		m.add(now, c.left)
		if got := m.rate(now); got != c.rate {
			t.Errorf("%s: %d bytes a second, want %d", c.name, got, c.rate)
		}
	}
}

func TestMovesBetweenReportsAreMeasured(t *testing.T) {
	idle := &topology.Table{}
	if !copying(idle, layout.Layout{Filling: true}) || !copying(idle, layout.Layout{Draining: []string{"a"}}) {
		t.Error("a join or a drain is not measured")
	}
	if copying(idle, layout.Layout{}) || copying(idle, layout.Layout{Filling: true, Paused: true}) {
		t.Error("a cluster at rest is measured")
	}
}
