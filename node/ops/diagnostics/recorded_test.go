package diagnostics

import (
	"testing"

	"shardkv/internal/tooling/calltest"
	"shardkv/node/peers/peercall"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.5.0/client_query.gob", peercall.Slowlog.Request)
	calltest.Recorded(t, "0.5.0/slowlog_answer.gob", peercall.Slowlog.Answer)
	calltest.Recorded(t, "0.5.0/clients_answer.gob", peercall.BusyClients.Answer)
	calltest.Recorded(t, "0.5.0/space_request.gob", spaceCall.Request)
	calltest.Recorded(t, "0.5.0/space_answer.gob", spaceCall.Answer)

	calltest.Recorded(t, "0.6.0/space_request.gob", spaceCall.Request)

	calltest.Recorded(t, "0.8.0/space_answer.gob", spaceCall.Answer)
}
