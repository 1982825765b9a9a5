package caches

import (
	"testing"

	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.6.0/use_request.json", useCall.Request)
	calltest.Recorded(t, "0.6.0/use_answer.json", useCall.Answer)
	calltest.Recorded(t, "0.6.0/reads_request.gob", readsCall.Request)
}
