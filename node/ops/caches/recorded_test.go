package caches

import (
	"testing"

	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.6.0/use_request.json", useCall.Request)
	calltest.Recorded(t, "0.6.0/use_answer.json", useCall.Answer)

	calltest.Recorded(t, "0.7.0/use_answer.json", useCall.Answer)
	calltest.Recorded(t, "0.7.0/claims.json", claimsCall.Request)
	calltest.Recorded(t, "0.7.0/claims.json", claimsCall.Answer)
	calltest.Recorded(t, "0.7.0/accesses_request.gob", accessesCall.Request)
	calltest.Recorded(t, "0.7.0/page_request.json", pageCall.Request)
	calltest.Recorded(t, "0.7.0/page_answer.gob", pageCall.Answer)
}
