package lanes

import (
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// If this fails, a node repeats its fences at a standby for ever.
func TestFencesAreNoWideBatch(t *testing.T) {
	fence := emptyWrite(0, shard.Map{Shards: 1})
	q := &queue{class: wideClass, commands: []kv.Command{fence, fence}}
	if q.isWide() {
		t.Error("two fences are wide")
	}
	q.commands = append(q.commands, kv.Command{Op: kv.OpMSet})
	if !q.isWide() {
		t.Error("an MSET behind them is not wide")
	}
}
