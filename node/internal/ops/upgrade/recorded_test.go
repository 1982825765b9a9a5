package upgrade

import (
	"testing"

	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded[probe](t, "0.3.0/probe.json")
}
