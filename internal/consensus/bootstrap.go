package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/failpoint"
)

// Bootstrap writes exactly this configuration as the first of the group. Every
// one of its servers may call it with the same servers; nobody else ever.
// ErrNotEmpty if there is state, also from a peer that was faster.
func (r *Replica) Bootstrap(servers []Server) error {
	if err := r.life.enter(); err != nil {
		return err
	}
	defer r.life.calls.Done()
	failpoint.Hit("consensus.bootstrap.before")
	r.member.Lock()
	defer r.member.Unlock()
	if r.raft.CurrentTerm() > 0 {
		return ErrNotEmpty
	}
	if !slices.ContainsFunc(servers, func(s Server) bool { return s.ID == r.c.ID && s.Voter }) {
		return fmt.Errorf("bootstrap: %w", raft.ErrNotVoter)
	}
	// The running library cannot bootstrap (see longLease). So it makes the entry in memory, and
	// then takes it as from a leader of term 1, which it refuses once it has heard from a peer.
	var first raft.Log
	conf, memory := raft.DefaultConfig(), raft.NewInmemStore()
	conf.LocalID = raft.ServerID(r.c.ID)
	err := raft.BootstrapCluster(conf, memory, memory, raft.NewInmemSnapshotStore(), r.trans, configurationOf(servers))
	if err = cmp.Or(err, memory.GetLog(1, &first)); err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	if !r.trans.AppendFirst(&first) {
		if r.raft.CurrentTerm() > first.Term {
			return ErrNotEmpty
		}
		return errors.New("bootstrap: the first entry cannot be written to the log")
	}
	failpoint.Hit("consensus.bootstrap.after")
	return nil
}

// undoHalfBootstrap makes a server empty again whose bootstrap was cut off by a
// crash: the library writes term 1 first and the entry after, and would take
// the former for state. Nobody leads or votes in term 1 otherwise.
func (r *Replica) undoHalfBootstrap() error {
	last, err := r.log.LastIndex()
	if err != nil || last > 0 || r.fsm.meta().Index > 0 || r.snaps.Floor().Index > 0 {
		return err
	}
	term, err := r.log.GetUint64(termKey)
	if err != nil {
		return err
	}
	voted, err := r.log.GetUint64(voteKey)
	if err != nil || term != 1 || voted != 0 {
		return err
	}
	return r.log.SetUint64(termKey, 0)
}
