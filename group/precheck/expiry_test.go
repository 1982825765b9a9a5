package precheck

import (
	"bytes"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands"
	"shardkv/internal/wire"
)

// If a substitute names a key of another shard, every command of its batch fails.
func TestSubstituteNamesTheSameKey(t *testing.T) {
	clocks := kv.Clocks{Log: 900_000, Wall: 100_000}
	for _, line := range []string{
		"SET key v PXAT 500000", "GETEX key PXAT 500000", "PEXPIREAT key 500000", "EXPIREAT key 500",
		"MSETEX 1 key v PXAT 500000", "MSETEX 2 key v {key}2 w EXAT 500",
		"HPEXPIREAT key 500000 FIELDS 1 f", "HSETEX key PXAT 500000 FIELDS 1 f v", "HGETEX key PXAT 500000 FIELDS 1 f",
	} {
		cmd, err := kv.Parse(bytes.Fields([]byte(line)))
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		batch := machine.Batch{Commands: []kv.Command{cmd}}
		batches := [][]byte{batch.Append(nil)}
		RefuseExpiries(clocks, batches)
		got := machine.ReadBatch(wire.NewReader(batches[0])).Commands[0]
		if got.Op != kv.OpPExpire || string(got.Keys()[0]) != "key" {
			t.Errorf("%s became %s %q", line, got.Name(), got.Args)
		}
	}
}
