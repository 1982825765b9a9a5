package recovery

import (
	"testing"

	"shardkv/internal/tooling/calltest"
	"shardkv/node/api"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded[question](t, "0.3.0/survey_request.json")
	calltest.Recorded[reply[answer]](t, "0.3.0/survey_answer.json")
	calltest.Recorded[api.RecoverRequest](t, "0.3.0/recover_request.json")
	calltest.Recorded[reply[api.Recovered]](t, "0.3.0/recover_answer.json")
}
