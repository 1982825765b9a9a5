package precheck

import (
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
)

func TestGate(t *testing.T) {
	encode := func(b machine.Batch) machine.EncodedBatch {
		list, err := machine.SplitBatches(machine.AppendBatches(nil, []machine.Batch{b}))
		if err != nil {
			t.Fatal(err)
		}
		return list[0]
	}
	cmd := command(t, "DEL k")
	plain := encode(machine.Batch{Commands: []kv.Command{cmd}})
	cmd.Large = true
	large, inDoubt := encode(machine.Batch{Commands: []kv.Command{cmd}}), encode(machine.Batch{Commands: []kv.Command{cmd}, InDoubt: true})
	commit := machine.EncodedBatch{Step: &txn.Step{Kind: txn.Commit, Ops: []txn.Op{{Write: &kv.Write{Elements: make([]kv.Element, largeRows+1)}}}}}
	if IsLarge(plain) || !IsLarge(large) || !IsLarge(commit) {
		t.Fatal("the batches are told apart wrongly")
	}
	synctest.Test(t, func(t *testing.T) {
		var g Gate
		want := func(when string, b machine.EncodedBatch, code machine.Code) {
			if got := g.Enter(b); got != code {
				t.Errorf("%s: %v, want %v", when, got, code)
			}
		}
		start := time.Now()
		want("first", large, machine.OK)
		want("second", large, machine.Locked)
		want("step", commit, machine.Throttled)
		want("in doubt", inDoubt, machine.OK)
		g.Leave(time.Now())
		<-time.After(time.Second)
		g.Leave(start)
		want("at rest", large, machine.Locked)
		<-time.After(time.Second / 2)
		want("after the rest", commit, machine.OK)
	})
}
