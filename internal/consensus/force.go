package consensus

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"
)

// Force makes a replica the only member of its group when it is opened. Its
// uncommitted entries get committed, and what only others had is lost. The owner
// must keep the former members away from it.
type Force struct {
	// Term is above every term of the former members. A log that has reached it
	// was forced already, and is left alone.
	Term     uint64
	DropFrom uint64   // the first entry to discard, unless it is applied; 0: none
	Commands [][]byte // applied after the old entries, before the replica serves
}

// GenerationTerms times a recovery's generation is its Force.Term.
const GenerationTerms = 1 << 32

// force carries out Config.Force. The one append at its end is the commit point.
func (r *Replica) force() error {
	f, m := r.c.Force, r.fsm.meta()
	if f == nil || m.Term >= f.Term {
		return nil
	}
	last, err := r.log.LastIndex()
	if err != nil {
		return err
	}
	if last > m.Index {
		var l raft.Log
		if err := r.log.GetLog(last, &l); err != nil || l.Term >= f.Term {
			return err
		}
	}
	if err := r.log.SetUint64(termKey, f.Term); err != nil {
		return err
	}
	if from := max(f.DropFrom, m.Index+1); f.DropFrom > 0 && from <= last {
		if err := r.log.DeleteRange(from, last); err != nil {
			return err
		}
		last = from - 1
	}
	alone := configurationOf([]Server{{ID: r.c.ID, Voter: true}})
	logs := []*raft.Log{{Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(alone)}}
	for _, c := range f.Commands {
		logs = append(logs, &raft.Log{Type: raft.LogCommand, Data: seal(Command, c)})
	}
	for i, l := range logs {
		l.Index, l.Term = max(last, m.Index)+1+uint64(i), f.Term
	}
	return r.log.StoreLogs(logs)
}

// Commands visits the commands that the log still holds after an index, committed or not.
func (r *Replica) Commands(ctx context.Context, after uint64, visit func(index uint64, data []byte)) error {
	st := r.Status()
	if r.life.isDown() {
		return ErrClosed
	}
	for i := max(after+1, st.FirstLog); i <= st.LastLog && ctx.Err() == nil; i++ {
		var l raft.Log
		err := ErrClosed
		r.life.whileUp(func() { err = r.log.Peek(i, &l) })
		if errors.Is(err, raft.ErrLogNotFound) || err == nil && l.Type != raft.LogCommand {
			continue
		} else if err != nil {
			return err
		}
		kind, data, err := unseal(l.Data)
		if err != nil {
			return err
		}
		if kind == Command {
			visit(i, data)
		}
	}
	return ctx.Err()
}
