package admin

import (
	"testing"

	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.4.0/usage.json", usageCall.Answer)

	calltest.Recorded(t, "0.5.0/usage.json", usageCall.Answer)
}
