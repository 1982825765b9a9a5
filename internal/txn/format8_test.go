package txn

import (
	"testing"

	"shardkv/internal/tooling/formattest"
	"shardkv/internal/wire"
)

func TestVersion8AnswersAreUnchanged(t *testing.T) {
	const released = "\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00"
	answer := Answer{Verdict: Closed}
	formattest.Bytes(t, answer.Append(nil), released)
	if got := ReadAnswer(wire.NewReader([]byte(released))); got.Verdict != Closed {
		t.Errorf("read %+v", got)
	}
}
