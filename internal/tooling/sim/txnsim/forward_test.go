package txnsim

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// A node forwards a body and loses the answer. Whatever the receipt then says must stay true,
// while the other node goes on trying, dies, or sees its shard move.
func TestForwardedBodies(t *testing.T) {
	want := []string{"receipt found", "receipt fenced", "commit behind the fence", "receipt moved", "two-phase commit", "late step", "reply dropped", "confined body refused"}
	want = append(want, "commit without a key of the receipt's shard")
	explore(t, fewSeeds(t), want, func(seed uint64, reached map[string]int) {
		w := newWorld(t, seed, reached)
		w.spawn((*process).client)
		for range steps {
			if len(w.processes) < 4 {
				w.spawn((*process).forwarder)
			}
			w.step()
		}
		w.settle()
	})
}

// forwarded is a body on its way, with each attempt that the other node has made.
type forwarded struct {
	body     []kv.Command
	declared []kv.Key // the first is in the shard of the receipt
	receipt  txn.Receipt
	attempts []*operation
	fenced   bool
	confined bool // its sender takes it to write only to the shard of its receipt
}

func (f *forwarded) committed() *operation {
	if i := slices.IndexFunc(f.attempts, func(op *operation) bool { return op.committed }); i >= 0 {
		return f.attempts[i]
	}
	return nil
}

func (p *process) forwarder() {
	for w := p.w; ; {
		key := pick(w, counters...)
		s := p.Keys().Of([]byte(key))
		home := w.serving(s)
		p.id.Seq++
		f := &forwarded{body: []kv.Command{command("INCR", key)}, receipt: txn.Receipt{ID: p.id, Shard: s, Stamp: w.route(s).leader.Clock()}}
		f.declared = f.body[0].AllKeys()
		if w.chance(25) { // The body may leave its first key unused.
			f.body[0] = command("INCR", pick(w, counters...))
			f.declared = append(f.declared, f.body[0].AllKeys()...)
		} else if w.chance(40) {
			f.body = append(f.body, w.randomWrite())
		} else if w.chance(50) {
			f.body = append(f.body, command("INCR", pick(w, counters...)))
			f.confined = true
		}
		w.spawn(func(p *process) { p.serve(f) })
		p.idle()
		reply, err := f.receipt.Fetch(p, []shard.ID{s})
		doubt, inDoubt := errors.AsType[*txn.Doubt](err)
		switch op := f.committed(); {
		case inDoubt:
			if doubt.Fence(p) == nil {
				f.fence()
			}
		case err == nil && (op == nil || !bytes.Equal(reply, op.replies)):
			w.fail("RECEIPT", "it has %q, which no commit has stored", reply)
		case err == nil:
			w.reached["receipt found"]++
			p.dropReply(s)
			if home != w.serving(s) {
				w.reached["receipt moved"]++
			}
		case op != nil:
			w.fail("RECEIPT", "it denies a commit")
		default:
			w.reached["receipt fenced"]++
			f.fence()
		}
	}
}

// dropReply has the reply at the process's last place dropped, at any later time. Late copies must
// stay without effect, and the lane's next replies must be kept.
func (p *process) dropReply(s shard.ID) {
	w, place := p.w, p.id
	p.id.Seq++
	w.late = append(w.late, func() {
		g := w.route(s)
		if g.execute(machine.StepBatch(new(txn.DropReply(place, s)), false)).Code != machine.OK {
			return
		}
		w.reached["reply dropped"]++
		retry := machine.Batch{Lane: place.Lane, Seq: place.Seq, Shard: s, Stamp: g.leader.Clock()}
		if g.commit(machine.EncodeBatches(0, [][]byte{retry.Append(nil)})).Replies[0].Code == machine.OK {
			w.fail("RECEIPT", "the dedup table still has a dropped reply")
		}
	})
}

// fence makes the oracle fail if the body commits from now on.
func (f *forwarded) fence() {
	f.fenced = true
	for _, op := range f.attempts {
		op.refused = !op.committed
	}
}

// serve runs a forwarded body again after each conflict.
func (p *process) serve(f *forwarded) {
	for w := p.w; ; {
		op := &operation{bodies: [][]kv.Command{f.body}, refused: f.fenced}
		f.attempts = append(f.attempts, op)
		a := p.begin(txn.Plan{}, f.declared)
		w.oracle.byID[p.id] = op
		result := a.Run(nil, func(tx *txn.Tx) (_ kv.Reply, err error) {
			if f.confined {
				tx.Confine(f.declared)
			}
			for _, cmd := range f.body {
				var reply kv.Reply
				reply, err = tx.Exec(cmd)
				op.replies = reply.Append(op.replies)
			}
			return kv.Reply{}, err
		})
		if result.Err == txn.ErrConfined {
			w.reached["confined body refused"]++
			return
		}
		receipt := f.receipt
		receipt.Reply = op.replies
		a.AddReceipt(receipt)
		err := p.end(a)
		if op.committed && a.Distributed() && len(f.body) == 1 {
			w.reached["commit without a key of the receipt's shard"]++
		}
		if op.committed && f.confined && len(shardsOf(f.body...)) > 1 {
			w.fail("RECEIPT", "a confined body has written to a shard that its sender does not hold back")
		}
		if errors.Is(err, txn.ErrStuck) && f.fenced {
			w.reached["commit behind the fence"]++
		}
		if !errors.Is(err, txn.ErrConflict) {
			return
		}
	}
}
