package rebalance

import (
	"testing"

	"shardkv/internal/layout"
	"shardkv/internal/planner"
	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded[planner.Input](t, "0.3.0/input_answer.json")
	calltest.Recorded[order](t, "0.3.0/order_request.json")
	calltest.Recorded[outcome](t, "0.3.0/order_answer.json")
	calltest.Recorded[layout.Membership](t, "0.3.0/membership_answer.json")
}
