package machine_test

import (
	"fmt"
	"testing"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// donorOf returns a machine that was asked for the next chunk of a large shard.
func donorOf(s shard.ID, v version.Cluster) *machine.Machine {
	m, c, rows := oneGroup(), shard.Empty(scenarioShards), &noRows{}
	c.Num, c.Owners, c.Groups[1], c.Groups[2] = 2, []shard.GID{1, 1, 1, 1}, shard.Group{Epoch: 1}, shard.Group{Epoch: 1}
	c.Owners[s] = 2
	m.Step(rows, machine.EncodeConfigs(1, c))
	m.Step(rows, machine.EncodeUpgrade(1, v))
	at := []migrate.Place{{Shard: s, Cursor: migrate.Cursor{Num: 2, After: "a"}}}
	m.Step(rows, m.Publish().Prepare(rows, at, 1, migrate.Journal{ID: 1, Limit: machine.JournalBytes})(1))
	return m
}

func TestJournalsNeedVersion2(t *testing.T) {
	for v, want := range map[version.Cluster]string{version.V1: "bepulling 0", version.V2: "leaving 1"} {
		view := donorOf(0, v).Publish()
		if got := fmt.Sprint(view.Shard(0).Status, view.Journal(0).ID); got != want {
			t.Errorf("version %d: status and journal are %s, want %s", v, got, want)
		}
	}
}

func TestOtherShardsAreNotJournaled(t *testing.T) {
	var plain, beside noRows
	oneGroup().Step(&plain, setEntry(4, 8, 1))
	donorOf(1, version.V2).Step(&beside, setEntry(4, 8, 1))
	if plain != beside {
		t.Errorf("%+v beside a move, %+v without", beside, plain)
	}
}

// BenchmarkStepDuringMove times SETs without the store: while nothing moves, while
// another shard does, and in the shard that moves.
func BenchmarkStepDuringMove(b *testing.B) {
	entries := make([][]byte, 64)
	for i := range entries {
		entries[i] = setEntry(16, 4, uint64(i+1))
	}
	var took [3]time.Duration
	for b.Loop() {
		for i, m := range []*machine.Machine{oneGroup(), donorOf(1, version.V2), donorOf(0, version.V2)} {
			start, rows := time.Now(), &noRows{}
			for _, e := range entries {
				m.Step(rows, e)
				m.Publish()
			}
			took[i] += time.Since(start)
		}
	}
	for i, unit := range []string{"ns/set", "ns/set-beside", "ns/set-moving"} {
		b.ReportMetric(float64(took[i])/float64(b.N*len(entries)*16*4), unit)
	}
}
