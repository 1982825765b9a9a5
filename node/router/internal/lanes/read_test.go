package lanes

import (
	"testing"

	"shardkv/internal/kv"
)

// A read that does not fit a message is the first of the next one.
func TestLargeReadKeepsItsTurn(t *testing.T) {
	var m readMessage
	for _, size := range []int{1, MaxBatchBytes, 1} {
		cmd := kv.Command{Op: kv.OpGet, Args: [][]byte{make([]byte, size)}}
		m.segs = append(m.segs, &segment{call: new(call), ops: []*op{{cmd: cmd}}})
	}
	large := m.segs[1]
	if rest := m.fill(); len(m.reads) != 1 || len(rest) != 2 || rest[0] != large {
		t.Errorf("%d reads in the message, %d left for the next", len(m.reads), len(rest))
	}
}
