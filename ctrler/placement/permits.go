package placement

import (
	"shardkv/ctrler/permit"
	"shardkv/internal/version"
)

const rowPermits byte = 'P' // -> permit.Table; absent before version 8

// Permits returns the nodes that may stop.
func (s *State) Permits() permit.Table { return s.permits }

func (s *State) storePermits(tx Tx, t permit.Table) (*State, *Refusal) {
	if err := s.formed(); err != nil {
		return nil, err
	}
	if err := version.Require("a permit to stop", version.StopPermits, s.version); err != nil {
		return nil, refuse("%v", err)
	}
	if !s.permits.Admits(t, s.layout.Num) {
		return nil, refuse("the permits or the layout were changed meanwhile")
	}
	next := s.edit()
	next.permits = t
	tx.Put([]byte{rowPermits}, t.AppendBody(nil))
	if s.layout.Num > 0 { // This refuses a decision that the planner has made without these permits.
		next.setLayout(tx, s.layout.Next(), s.layout.Retired)
	}
	return next, nil
}
