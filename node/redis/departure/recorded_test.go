package departure

import (
	"testing"

	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.6.0/message.json", shareCall.Request)
}
