package sentinel

import (
	"testing"

	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.3.0/message.json", exchangeCall.Request)

	calltest.Recorded(t, "0.5.0/message.json", exchangeCall.Request)

	calltest.Recorded(t, "0.6.0/message.json", exchangeCall.Request)
}
