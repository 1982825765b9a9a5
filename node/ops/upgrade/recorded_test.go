package upgrade

import (
	"testing"

	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.3.0/probe.json", probeCall.Answer)

	calltest.Recorded(t, "0.5.0/probe.json", probeCall.Answer)
}
