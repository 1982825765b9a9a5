package contention

import (
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
)

func TestAKeyIsIdleWhileNobodyChangesIt(t *testing.T) {
	var k Keys
	key := kv.Key{Name: "queues"}
	for i, use := range []struct {
		content       byte
		written, idle bool
	}{
		{0, true, false}, {1, false, true}, {1, false, true}, {1, false, true},
		{2, false, true},  // Another node has changed it once,
		{3, false, false}, // and goes on doing so.
		{4, false, false},
	} {
		k.NoteUse(key, txn.Digest{use.content}, use.written)
		if k.Idle(key) != use.idle {
			t.Errorf("after use %d: idle is %v", i, !use.idle)
		}
	}
}
