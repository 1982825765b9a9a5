package rebalance

import (
	"testing"

	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.3.0/input_answer.json", inputCall.Answer)
	calltest.Recorded(t, "0.3.0/order_request.json", orderCall.Request)
	calltest.Recorded(t, "0.3.0/order_answer.json", orderCall.Answer)
	calltest.Recorded(t, "0.3.0/membership_answer.json", membershipCall.Answer)

	calltest.Recorded(t, "0.4.0/input_answer.json", inputCall.Answer)
	calltest.Recorded(t, "0.4.0/order_answer.json", orderCall.Answer)

	calltest.Recorded(t, "0.5.0/input_answer.json", inputCall.Answer)
	calltest.Recorded(t, "0.5.0/order_request.json", orderCall.Request)
	calltest.Recorded(t, "0.5.0/order_answer.json", orderCall.Answer)

	calltest.Recorded(t, "0.6.0/input_answer.json", inputCall.Answer)
	calltest.Recorded(t, "0.6.0/links_answer.json", linksCall.Answer)

	calltest.Recorded(t, "0.7.0/input_answer.json", inputCall.Answer)
	calltest.Recorded(t, "0.7.0/order_request.json", orderCall.Request)
	calltest.Recorded(t, "0.7.0/totals_answer.json", totalsCall.Answer)

	calltest.Recorded(t, "0.8.0/input_answer.json", inputCall.Answer)
}
