package machine_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// Replicas of release 0.5.0 apply the same log, and a restart replays what that release
// logged. The expected sums are what it computes: never change them. With -v the test
// prints the replies.
func TestVersion5IsUnchanged(t *testing.T) { replayLogs(t, version.V5) }

func cutNumber(line string) (n uint64, rest string) {
	word, rest, _ := strings.Cut(line, " ")
	n, _ = strconv.ParseUint(word, 10, 64)
	return n, rest
}

// cutReceipt reads a lane and a sequence number. The stamp is from the start of the log, so a long
// tick makes every receipt too old.
func cutReceipt(line string) (receipt txn.Receipt, rest string) {
	lane, rest := cutNumber(line)
	seq, rest := cutNumber(rest)
	id := txn.ID{Lane: shard.Lane{Origin: 9, Num: uint32(lane)}, Seq: seq}
	return txn.Receipt{ID: id, Stamp: 990, Reply: fmt.Append(nil, "reply", lane, strings.Repeat(".", int(seq)))}, rest
}

func (r *replay) doWithReceipt(line string) string {
	receipt, line := cutReceipt(line)
	r.receipts = append(r.receipts, receipt)
	defer func() { r.receipts = nil }()
	return r.do(line)
}

func (r *replay) recall(line string) string {
	receipt, _ := cutReceipt(line)
	return r.applyBatches(machine.StepBatch(&txn.Step{Kind: txn.Recall, ID: receipt.ID, Stamp: receipt.Stamp}, false))
}

func (r *replay) doAsOwner(line string) string {
	r.owner = txn.Owner{Origin: 5, Num: 6}
	defer func() { r.owner = txn.Owner{} }()
	return r.do(line)
}

func (r *replay) hold(keys []string) string {
	r.txn = txn.ID{Lane: shard.Lane{Origin: 3}, Seq: r.seq}
	step := txn.Step{Kind: txn.Prepare, Link: txn.Hold, Part: 1}
	for _, key := range keys {
		step.Ops = append(step.Ops, txn.Op{Key: kv.Key{Name: key}, Until: r.until})
	}
	return r.send(step)
}
