package placement

import (
	"reflect"
	"testing"

	"shardkv/ctrler/permit"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/version"
)

func TestPermitsAreKept(t *testing.T) {
	r := newReplica(t, 4, Balanced)
	table := permit.Table{Num: 1, Permits: []permit.Permit{{Node: "a", Process: 7, Granted: 3}}}
	formattest.Bytes(t, table.Append(nil), "\x01\x28\x01\x00\x01\x01a\x07\x06")
	r.step(t, Upgrade{version.V7})
	if r.step(t, table).Refused == nil {
		t.Fatal("accepted at version 7")
	}
	r.step(t, Upgrade{version.V8})
	r.step(t, table)
	if r.step(t, permit.Table{Num: 1}).Refused == nil {
		t.Error("an overtaken table was accepted")
	}
	r.create(t, 1)
	loaded, err := Load(r.rows)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*State{r.state, loaded} {
		if got := s.Permits(); !reflect.DeepEqual(got, table) {
			t.Errorf("got %v", got)
		}
	}
}

func TestAGrantAndAMoveCannotMissEachOther(t *testing.T) {
	r := newReplica(t, 4, Balanced)
	r.step(t, Upgrade{version.V8})
	r.step(t, layout.Decision{Layout: layout.Layout{Num: 1}})
	if r.step(t, permit.Table{Num: 1}).Refused == nil {
		t.Error("permits that missed a layout were accepted")
	}
	planned := layout.Decision{Layout: r.state.Layout().Next()}
	if refused := r.step(t, permit.Table{Num: 1, Layout: 1}).Refused; refused != nil {
		t.Fatal(refused)
	}
	if r.step(t, planned).Refused == nil {
		t.Error("a layout that missed the permits was accepted")
	}
}
