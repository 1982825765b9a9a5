package events

import (
	"testing"

	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.5.0/exchange_request.gob", exchangeCall.Request)
	calltest.Recorded(t, "0.5.0/list.gob", listCodec)
}
