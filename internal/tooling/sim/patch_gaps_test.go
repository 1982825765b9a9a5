package sim

import "testing"

func TestPatchGaps(t *testing.T) {
	const (
		pkg     = "shardkv/node/messaging/pubsub"
		core    = "node/messaging/gaps/gaps.go"
		outbox  = "node/messaging/pubsub/outbox.go"
		broker  = "node/messaging/pubsub/broker.go"
		notices = "node/messaging/pubsub/notices.go"
	)
	killPatchesIn(t, pkg, "TestNoGapIsSilent", []patch{
		{"a batch overtakes the notice of a loss", outbox, "news = o.lost.Num != 0", "news = false", "ORDER"},
		{"a node that was left out is not told", broker, "o.lost = gaps.Loss{Num: b.seq.Add(1), All: true}", "_ = gaps.Loss{}", "SILENT|ORDER"},
		{"a node without witnesses leaves no marker", notices, "b.marker.write()", "", "SILENT"},
	})
	killPatchesIn(t, pkg, "TestWitnessesTellOfAGap", []patch{
		{"a silent publisher is awaited for ever", core, "p.behind && p.silence >= Patience", "false", "SILENT"},
	})
}
