package precheck

import (
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
)

func TestStepsOnAShortDisk(t *testing.T) {
	for name, c := range map[string]struct {
		step                  txn.Step
		inDoubt, full, passes bool
	}{
		"a write":              {step: txn.Step{Kind: txn.Prepare, Grows: true}},
		"a write in doubt":     {step: txn.Step{Kind: txn.Commit, Grows: true}, inDoubt: true, passes: true},
		"a delete":             {step: txn.Step{Kind: txn.Prepare}, passes: true},
		"a delete, disk full":  {step: txn.Step{Kind: txn.Commit}, full: true},
		"an unlock, disk full": {step: txn.Step{Kind: txn.Apply}, full: true, passes: true},
	} {
		s := sift(machine.StepBatch(&c.step, c.inDoubt), c.full, nil)
		_, err := s.reply(machine.BatchReply{}, kv.ErrorReply("OOM")).StepOutcome(c.inDoubt)
		if s.passes() != c.passes || (err == txn.Refusal("OOM")) == c.passes {
			t.Errorf("%s: passes %v, %v", name, s.passes(), err)
		}
	}
}

// If this fails, a short disk executes a part of an EXEC.
func TestWideBatchesOnAShortDisk(t *testing.T) {
	set, del := kv.Command{Op: kv.OpSet}, kv.Command{Op: kv.OpDel}
	for name, c := range map[string]struct {
		second        kv.Command
		inDoubt, full bool
		passed        int
		code          machine.Code
	}{
		"a write":            {second: set, code: machine.Locked},
		"a write in doubt":   {second: set, inDoubt: true, passed: 2},
		"deletes":            {second: del, passed: 2},
		"deletes, disk full": {second: del, full: true, code: machine.Locked},
	} {
		s := sift(machine.Batch{Wide: true, InDoubt: c.inDoubt, Commands: []kv.Command{del, c.second}}, c.full, nil)
		code := s.reply(machine.BatchReply{}, kv.ErrorReply("OOM")).Code
		if len(s.batch.Commands) != c.passed || code != c.code {
			t.Errorf("%s: %d commands pass, with code %v", name, len(s.batch.Commands), code)
		}
	}
}
