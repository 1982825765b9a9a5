package group

import (
	"bytes"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/base/export"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
)

// What a snapshot brings is counted: shards that are being pulled, and configs
// that the replica had not taken.
func TestCopiedIsCounted(t *testing.T) {
	w := world{t: t, configs: []shard.Config{shard.Empty(testShards)}}
	w.config(all(1)...)
	w.config(all(2)...)
	var pulling, configs int
	// replica took the configs up to last.
	replica := func(last int) applier {
		g := storeOnly(t, 2)
		g.cfg.Copied = func(p, c int) { pulling, configs = p, c }
		for i := range last {
			entry := machine.EncodeConfigs(1, w.configs[i+1])
			applier{g}.Apply([]consensus.Entry{{Index: uint64(i + 1), Term: 1, Kind: consensus.Command, Data: entry}})
		}
		return applier{g}
	}
	var snapshot snapshotBuffer
	_, err := replica(2).Export(&snapshot)
	must(t, err)
	for last, want := range []int{2, 1} {
		must(t, replica(last).Install(bytes.NewReader(snapshot.Bytes())))
		if pulling != testShards || configs != want {
			t.Errorf("%d pulling shards and %d configs, want %d and %d", pulling, configs, testShards, want)
		}
	}
}

// snapshotBuffer is an export.Writer in memory.
type snapshotBuffer struct{ bytes.Buffer }

func (*snapshotBuffer) Begin(export.Header) error { return nil }
