package recovery

import (
	"testing"

	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.3.0/survey_request.json", surveyCall.Request)
	calltest.Recorded(t, "0.3.0/survey_answer.json", surveyCall.Answer)
	calltest.Recorded(t, "0.3.0/recover_request.json", recoverCall.Request)
	calltest.Recorded(t, "0.3.0/recover_answer.json", recoverCall.Answer)

	calltest.Recorded(t, "0.4.0/survey_answer.json", surveyCall.Answer)

	calltest.Recorded(t, "0.5.0/survey_request.json", surveyCall.Request)
	calltest.Recorded(t, "0.5.0/survey_answer.json", surveyCall.Answer)
	calltest.Recorded(t, "0.5.0/recover_answer.json", recoverCall.Answer)

	calltest.Recorded(t, "0.6.0/survey_answer.json", surveyCall.Answer)
}
