package txnsim

import (
	"errors"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/txn"
)

// TestChains runs pipelines as a connection does: many commands in one body, and one by one
// unless that commits or is in doubt. The oracle fails a refused chain that takes effect at
// any later time, which would double its commands.
func TestChains(t *testing.T) {
	want := []string{"chain committed", "chain in doubt", "chain refused", "chain given up", "late step"}
	seeds := testsize.Seeds{Least: testsize.Pick(5, 30), Most: 30}
	explore(t, seeds, want, func(seed uint64, reached map[string]int) {
		w := newWorld(t, seed, reached)
		for range steps {
			if len(w.processes) < 3 {
				w.spawn(pick(w, (*process).pipelines, (*process).pipelines, (*process).client))
			}
			w.step()
		}
		w.settle()
	})
}

var errMember = errors.New("a member has passed a limit")

func (p *process) pipelines() {
	for w := p.w; ; {
		cmds := make([]kv.Command, 2+w.rng.IntN(10))
		for i := range cmds {
			cmds[i] = pick(w, w.randomRead, w.randomWrite, w.randomWrite)()
		}
		err := p.together(cmds, w.chance(15))
		switch {
		case err == nil:
			w.reached["chain committed"]++
			continue
		case errors.Is(err, txn.ErrInDoubt):
			w.reached["chain in doubt"]++
			continue
		case err == errMember:
			w.reached["chain given up"]++
		default:
			w.reached["chain refused"]++
		}
		for i := range cmds {
			_ = p.together(cmds[i:i+1], false)
		}
	}
}

// together runs commands as one body. With giveUp, the body fails after the last.
func (p *process) together(cmds []kv.Command, giveUp bool) error {
	w, op := p.w, &operation{bodies: [][]kv.Command{cmds}}
	var keys []kv.Key
	for _, cmd := range cmds {
		keys = append(keys, cmd.AllKeys()...)
	}
	w.invoke(op)
	defer delete(w.oracle.open, op)
	a := p.begin(txn.Plan{}, keys)
	w.oracle.byID[p.id] = op
	result := a.Run(nil, func(tx *txn.Tx) (kv.Reply, error) {
		for _, cmd := range cmds {
			reply, err := tx.Exec(cmd)
			if op.replies = reply.Append(op.replies); err != nil {
				return kv.Reply{}, err
			}
		}
		if giveUp {
			return kv.Reply{}, errMember
		}
		return kv.Reply{}, nil
	})
	logged, err := a.Logged(), p.end(a)
	switch {
	case errors.Is(err, txn.ErrInDoubt):
	case err == nil && result.Err != nil:
		w.acknowledge(op, false)
		return result.Err
	case err == nil && !logged:
		w.checkUnlogged(op)
	default:
		w.acknowledge(op, err == nil)
	}
	return err
}
