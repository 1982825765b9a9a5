package reads

import (
	"testing"

	"shardkv/internal/kv"
	"shardkv/node/router/segment"
)

// A read that does not fit a message is the first of the next one.
func TestLargeReadKeepsItsTurn(t *testing.T) {
	var m message
	for _, size := range []int{1, segment.MaxBatchBytes, 1} {
		cmd := kv.Command{Op: kv.OpGet, Args: [][]byte{make([]byte, size)}}
		m.segs = append(m.segs, &segment.Segment{Call: new(segment.Call), Ops: []*segment.Op{{Cmd: cmd}}})
	}
	large := m.segs[1]
	if rest := m.fill(); len(m.reads) != 1 || len(rest) != 2 || rest[0] != large {
		t.Errorf("%d reads in the message, %d left for the next", len(m.reads), len(rest))
	}
}
