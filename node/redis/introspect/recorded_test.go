package introspect

import (
	"testing"

	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.5.0/denials_answer.gob", denialsCall.Answer)
}
