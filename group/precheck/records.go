package precheck

import (
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// TrimRecords keeps the idempotency records of some batches from filling a short disk; see
// kv.Write.TrimRecord. That is safe for a batch in doubt, since only a repeated reply can differ.
func TrimRecords(view *machine.View, rows machine.Reader, batches []machine.Batch) {
	for _, b := range batches {
		for _, c := range b.Commands {
			if c.Once != nil {
				c.Once.Brief = view.Version() >= version.BriefRecords
			}
		}
		// Only a Commit without participants shows all that its transaction frees. The sender judges the others.
		if s := b.Step; s != nil && s.Kind == txn.Commit && len(s.Participants) == 0 && slices.ContainsFunc(s.Ops, writesRecord) {
			trimStep(view, rows, b.Step)
		}
	}
}

func writesRecord(op txn.Op) bool { return op.Write != nil && op.Key.IsRecord() }

func trimStep(view *machine.View, rows machine.Reader, step *txn.Step) {
	if view.Config().Num == 0 { // The step will be refused.
		return
	}
	var freed int64
	for _, op := range step.Ops {
		if op.Write != nil && !op.Key.IsRecord() {
			freed += kv.Freed(view.Keyspace(rows, op.Shard(view.Config().Map())), *op.Write)
		}
	}
	for _, op := range step.Ops {
		if writesRecord(op) {
			freed = op.Write.TrimRecord(freed)
		}
	}
}
