package txnsim

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
)

// TestWideBatches sends wide batches beside transactions, through moves, elections and late copies.
// The oracle fails one that takes effect in part, twice, or after its refusal or its fence.
func TestWideBatches(t *testing.T) {
	want := []string{
		"wide batch over several shards", "wide batch refused", "wide batch repeated",
		"wide batch repeated at another group", "wide batch fenced", "late step", "reply dropped",
	}
	explore(t, fewSeeds(t), want, func(seed uint64, reached map[string]int) {
		w := newWorld(t, seed, reached)
		for range steps {
			if len(w.processes) < 4 {
				w.spawn(pick(w, (*process).wideBatches, (*process).wideBatches, (*process).client))
			}
			w.step()
		}
		w.settle()
	})
}

// TestWideBatchLimits has wide batches meet the entry's budget and the limit of their replies after
// their first write.
func TestWideBatchLimits(t *testing.T) {
	reached := testsize.Reached{}
	w := newWorld(t, 1, reached)
	w.faults = 60
	w.addBallast()
	w.spawn(func(p *process) {
		fill := command("RPUSH queue", strings.Repeat(strings.Repeat(padding, 10)+" ", 60))
		p.plain(command("SET {queue}large", strings.Repeat("x", 200_000)))
		for range 20 {
			if !p.wide(fill, command("LINSERT queue BEFORE none x"), command("LTRIM queue 0 99")) {
				reached["over the budget"]++
			}
			if !p.wide(append(slices.Repeat([]kv.Command{command("GET {queue}large")}, 6), fill)...) {
				reached["replies too large"]++
			}
			w.checkCut()
		}
	})
	w.finishProcesses()
	w.settle()
	reached.Require(t, []string{"over the budget", "replies too large"})
}

// wideBatches sends commands that seem to lie in one group, and after a refusal a transaction.
func (p *process) wideBatches() {
	for w := p.w; ; {
		cmds := []kv.Command{w.randomWrite()}
		home := w.route(shardsOf(cmds...)[0])
		for range w.rng.IntN(12) {
			cmd := pick(w, w.randomRead, w.randomWrite, w.randomWrite)()
			if !slices.ContainsFunc(shardsOf(cmd), func(s shard.ID) bool { return w.route(s) != home }) {
				cmds = append(cmds, cmd)
			}
		}
		if !p.wide(cmds...) {
			_ = p.together(cmds, false)
		}
	}
}

// shardsOf returns the shards of some commands, each once, in the order of their keys.
func shardsOf(cmds ...kv.Command) (list []shard.ID) {
	for _, cmd := range cmds {
		for _, key := range cmd.Keys() {
			if s := shard.Of(key, shards); !slices.Contains(list, s) {
				list = append(list, s)
			}
		}
	}
	return list
}

// wide sends a wide batch until it has an outcome or is given up. It returns false after a refusal.
func (p *process) wide(cmds ...kv.Command) bool {
	w, used := p.w, shardsOf(cmds...)
	p.id.Seq++
	op := &operation{bodies: [][]kv.Command{cmds}}
	w.oracle.byID[p.id] = op
	first := w.route(used[0])
	b := machine.Batch{Lane: p.id.Lane, Seq: p.id.Seq, Shard: used[0], Stamp: first.leader.Clock(), Wide: true, Commands: cmds}
	for {
		repeated := op.committed
		reply, answered := p.deliver(b)
		switch {
		case !answered && w.chance(20):
			p.fenceBatch(op, b)
			return true
		case !answered:
			p.idle()
		case reply.Code == machine.Expired:
			return true
		case reply.Code == machine.Locked:
			w.reached["wide batch refused"]++
			w.acknowledge(op, false)
			return false
		case reply.Code == machine.OK:
			w.acknowledge(op, true)
			if !bytes.Equal(encodeReplies(reply.Replies), op.replies) {
				w.fail("OUTCOME", "a retry got other replies")
			}
			if w.chance(30) {
				p.dropReply(b.Shard)
			}
			w.reached["wide batch over several shards"] += min(len(used)-1, 1)
			if repeated && w.serving(b.Shard) != first {
				w.reached["wide batch repeated at another group"]++
			} else if repeated {
				w.reached["wide batch repeated"]++
			}
			return true
		}
	}
}

// fenceBatch logs a later batch of the same lane and shard. That must keep the batch in doubt from
// all its shards.
func (p *process) fenceBatch(op *operation, b machine.Batch) {
	p.id.Seq++
	b.Seq = p.id.Seq
	b.Commands = []kv.Command{command("DEL {" + string(b.Commands[0].Keys()[0]) + "}fence")}
	reply, answered := p.deliver(b)
	if answered && reply.Code == machine.OK {
		p.w.reached["wide batch fenced"]++
		op.refused = !op.committed
	}
}

func encodeReplies(replies []kv.Reply) (b []byte) {
	for _, reply := range replies {
		b = reply.Append(b)
	}
	return b
}
