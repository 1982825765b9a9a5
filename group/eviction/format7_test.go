package eviction

import (
	"os"
	"path/filepath"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/formattest"
)

// fixedReplica applies an entry of the time 700, and has ample memory.
type fixedReplica struct{ Replica }

func (fixedReplica) EntryTime() int64    { return 700 }
func (fixedReplica) RecencyBytes() int64 { return 1 << 20 }

func TestVersion7FileIsUnchanged(t *testing.T) {
	file := filepath.Join(t.TempDir(), "recency")
	before, _ := smallCache()
	before.replica = fixedReplica{}
	before.Applied(0, []byte("first"))
	before.Applied(2, []byte("second"))
	if err := before.Save(file); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	formattest.Bytes(t, data, "\x01\x00\x13a\x94\n\x00\xbc\x05\x02\x93\x94\xf4\a\x00\xbc\x05\"o\xd6\xc2")

	after, _ := smallCache()
	after.replica = fixedReplica{}
	after.Load(file)
	if at := after.record(2).lastUse(0, kv.Hash48([]byte("second"))); at != 700 {
		t.Errorf("the last use is read as %d", at)
	}
}
