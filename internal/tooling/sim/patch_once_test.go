package sim

import "testing"

func TestPatchOnce(t *testing.T) {
	const rules, wide, wrong = "internal/kv/once.go", "group/machine/wide.go", "REPLY|EFFECT"
	killPatchesIn(t, "./txnsim", "TestOnce", []patch{
		{"nil is not stored", rules, "!o.Waits || !p.isNil()", "!p.isNil()", wrong},
		{"an error is not stored", rules, "(code == Final || code == NoKey)", "code == NoKey", wrong},
		{"an empty attempt ends the wait", rules, "!o.Waits || !p.isNil()", "true", wrong},
		{"an old copy runs", rules, "number < o.Number", "number != o.Number", wrong},
		{"a short disk refuses the record", rules, "AllowOOM: true, ", "", "SPACE"},
		{"a probe answers a repeated pop", "internal/kv/condition/probe.go", "c.Once != nil &&", "false &&", wrong},
		{"a wide batch does not see its own record", wide, "st.lastUse[hash48(c.Once.Key)] = i + c.Covers() - 1", "", wrong},
		{"a repeated EXEC runs in a wide batch", wide, "; repeated {", "; repeated && false {", wrong},
		{"an EXEC is cut among groups", "internal/txn/spanning.go", "end := i + cmd.Covers()", "end := i + 1", wrong},
		{"a batch passes a locked record", "internal/kv/command.go", "all = append(all, c.Once.RecordKey())", "", wrong},
		{"a backup has records", "internal/backup/caches.go", "return !p.Source.Once", "return false", "EXPORT"},
		{"a point lacks locked records", "group/machine/txn_committed.go", "first == rec &&", "first == rec && !rec.Ops[i].Key.IsRecord() &&", "EXPORT"},
	})

	// These rules are a node's, so whole nodes check them in virtual time.
	const execute, failed = "node/redis/execute/", "once_test.go"
	killPatchesIn(t, "shardkv/node", "TestOnce.*", []patch{
		{"a waiting copy seldom reads its record", "node/messaging/blocking/command.go", "time.After(recordPoll)", "time.After(10 * recordPoll)", failed},
		{"a timeout is not stored", execute + "block.go", "cmd.Once != nil && !resent", "false && !resent", failed},
		{"NOSCRIPT comes before the record", execute + "pipeline.go", "&& !cmd.Flags.Has(kv.FlagReadOnly)", "&& false", failed},
		{"EVAL is another command than EVALSHA", execute + "once.go", `case "eval", "eval_ro":`, `case "eval_ro":`, failed},
		{"SORT with patterns has no record", execute + "scope.go", "s.sortOnce(sort, cmd.Once)", "s.sortOnce(sort, nil)", failed},
		{"a changed watch hides the record", execute + "transaction.go", "case k.tx.once != nil:", "case false:", failed},
		{"a DEL runs in pieces", "internal/kv/command.go", "merge != nil && c.Once == nil", "merge != nil", failed},
	})
}
