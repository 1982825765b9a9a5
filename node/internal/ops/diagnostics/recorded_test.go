package diagnostics

import (
	"testing"

	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.5.0/client_query.gob", slowlogCall.Request)
	calltest.Recorded(t, "0.5.0/slowlog_answer.gob", slowlogCall.Answer)
	calltest.Recorded(t, "0.5.0/clients_answer.gob", clientsCall.Answer)
	calltest.Recorded(t, "0.5.0/space_request.gob", spaceCall.Request)
	calltest.Recorded(t, "0.5.0/space_answer.gob", spaceCall.Answer)
}
