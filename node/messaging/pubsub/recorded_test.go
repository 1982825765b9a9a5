package pubsub

import (
	"testing"

	"shardkv/internal/tooling/calltest"
	"shardkv/internal/tooling/formattest"
	"shardkv/node/peers/peercall"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.7.0/expected_answer.json", expectedCall.Answer)

	for _, empty := range []peercall.Codec[peercall.None]{expectedCall.Request, signOffCall.Request, signOffCall.Answer} {
		message, err := empty.Encode(peercall.None{})
		if err != nil {
			t.Fatal(err)
		}
		formattest.Bytes(t, message, "")
	}
}
