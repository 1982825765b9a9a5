package sim

import "testing"

func TestPatchFeeds(t *testing.T) {
	const machine, wrong = "group/machine/", "ORDER|MISSING|RESET|COPY"
	const outbox = machine + "feed_outbox.go"
	killPatchesIn(t, "./txnsim", "TestFeeds", []patch{
		{"no marks", "internal/feed/delivery.go", "if order < 0 {", "if false {", wrong},
		{"record at Prepare", machine + "txn_intents.go", "\tm.emitIntent(s)\n",
			"\tm.emitIntent(s)\n\tfor _, op := range s.Ops {\n\t\tif op.Write != nil {\n\t\t\tm.recordWrite(tx, m.shardOf(op.Write.Key), op.Write, m.clock)\n\t\t}\n\t}\n", wrong},
		{"trim what the reply does not cover", "internal/feed/outbox.go", "return mark.Offset", "return o.Next", wrong},
		{"drop the newest", outbox, "\tbacklogs[o.ID] += size\n",
			"\tif o.Bytes() > 0 && backlogs[o.ID]+size > o.feed.Size {\n\t\treturn\n\t}\n\tbacklogs[o.ID] += size\n", wrong},
		{"drop nothing", outbox, "backlogs[o.ID] > o.feed.Size &&", "false &&", "BOUND"},
		{"keep the outbox after a recovery", machine + "repair.go", "m.stopOutboxes(s)", "", wrong},
		{"keep the outbox of a closed shard", machine + "standby.go", "m.stopOutboxes(s)", "", wrong},
		{"ignore a mark that is ahead", "internal/feed/outbox.go", "case mark.Compare(Position{o.Epoch, o.Next}) > 0:", "case false:", wrong + "|BOUND"},
		{"trim a frozen shard", outbox, "o == nil || !m.state.Shards[mark.Shard].Status.Serves()", "o == nil", "FROZEN"},
		{"a move leaves the outboxes behind", machine + "moves.go", "m.loadFeeds(tx, c.Shard)", "error(nil)", wrong},
		{"an overwritten key has not expired", outbox, "found && kv.Expired(old, at)", "found && kv.Expired(old, 0)", wrong},
	})

	// In the simulator a stream that is small enough for a gap is also trimmed, which gives a reset anyway.
	killPatchesIn(t, "shardkv/internal/feed", "TestMarks", []patch{
		{"a gap gives no reset", "internal/feed/delivery.go", "if order > 0 {", "if false {", "delivery_test.go"},
	})

	// This rule is the relay's, so whole nodes check it in virtual time.
	killPatchesIn(t, "shardkv/node", "TestFeedWaitsForItsKey", []patch{
		{"trim before the reply", "group/relay/relay.go", "\treply, err := r.deliver(ctx, cmd, s)\n", `	sent := feed.ReadDelivery(wire.NewReader(cmd.Args[1]), shards)
	for i, run := range sent.Runs {
		for _, block := range run.Blocks {
			sent.Runs[i].Offset += block.Size()
		}
	}
	_ = r.replica.Log(ctx, func(stamp int64) []byte { return machine.EncodeRelayed(stamp, sent) })
	reply, err := r.deliver(ctx, cmd, s)
`, "relay_test.go"},
	})
}
