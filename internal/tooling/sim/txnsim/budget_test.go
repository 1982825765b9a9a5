package txnsim

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/txn"
)

// TestEntryBudget has other commands use up the budget of many entries. A deferred command runs
// as a transaction, as a router has it, and a throttled Apply must keep its locks.
func TestEntryBudget(t *testing.T) {
	want := []string{"plain write deferred", "deferred write committed", "apply throttled"}
	seeds := testsize.Seeds{Least: testsize.Pick(1, 2), Most: 20}
	explore(t, seeds, want, func(seed uint64, reached map[string]int) {
		w := newWorld(t, seed, reached)
		w.addBallast()
		for range steps {
			if len(w.processes) < 3 {
				w.spawn(pick(w, (*process).heavyWrites, (*process).heavyWrites, (*process).client))
			}
			w.step()
		}
		w.crowded = false
		w.settle()
	})
}

var ballastShard = shard.Of([]byte("queue"), shards)

// addBallast stores the list with which crowd uses up budgets.
func (w *world) addBallast() {
	w.crowded = true
	for range 5 {
		w.serving(ballastShard).commit(machine.EncodeBatches(0, [][]byte{w.ballast("RPUSH {queue}ballast " + strings.Repeat("x", 900_000))}))
	}
}

// ballast returns a batch on keys that no client uses.
func (w *world) ballast(line string) []byte {
	cmd := command(line)
	cmd.Large = cmd.Name() == "lpop"
	clock := w.route(ballastShard).leader.Clock()
	return machine.Batch{Lane: shard.Lane{Origin: w.rng.Uint64()}, Seq: 1, Shard: ballastShard, Stamp: clock, Commands: []kv.Command{cmd}}.Append(nil)
}

// crowd sometimes returns batches that leave the entry of b no budget.
func (w *world) crowd(b machine.Batch) [][]byte {
	if !w.crowded || b.Shard != ballastShard || b.Step != nil && b.Step.Kind != txn.Apply || w.chance(50) {
		return nil
	}
	return [][]byte{w.ballast("COPY {queue}ballast {queue}copy"), w.ballast("LINSERT {queue}ballast BEFORE none x"), w.ballast("LPOP {queue}none")}
}

// heavyWrites makes intents and scans that are beyond their free share.
func (p *process) heavyWrites() {
	for w := p.w; ; {
		fill := command("RPUSH queue", strings.Repeat(fmt.Sprint(w.rng.IntN(3), strings.Repeat(padding, 10), " "), 60))
		_ = p.together([]kv.Command{command("LTRIM queue -20 -1"), fill, command("SET", pick(w, counters...), strings.Repeat(padding, 900))}, false)
		if cmd := command("LINSERT queue BEFORE none x"); p.plain(cmd) && p.together([]kv.Command{cmd}, false) == nil {
			w.reached["deferred write committed"]++
		}
	}
}

func (w *world) noteThrottled(b machine.Batch, reply machine.BatchReply) {
	if reply.Code == machine.Throttled && b.Step != nil && b.Step.Kind == txn.Apply {
		w.reached["apply throttled"]++
	}
}
