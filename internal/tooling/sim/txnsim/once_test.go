package txnsim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/kv/condition"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// TestOnce has programs send several copies of each request, in every way that a write can take, and
// also long after its reply. Its oracle does not execute commands: all copies must get one reply, and
// the keys must end as those replies say.
func TestOnce(t *testing.T) {
	want := []string{
		"replay in a batch", "replay in a wide batch", "replay in a spanning batch", "replay in a transaction",
		"two copies in a batch", "EXEC in a wide batch", "EXEC in a spanning batch", "EXEC replayed",
		"nil replayed", "error replayed", "timeout replayed", "copy overtaken", "record moved", "late step",
	}
	explore(t, allSeeds(t), want, func(seed uint64, reached map[string]int) {
		w := &onceWorld{world: newWorld(t, seed, reached), current: make([]*request, 3)}
		for range 2 * steps {
			if len(w.processes) < 5 {
				w.sendCopy(w.chooseRequest())
			}
			w.step()
			w.checkRecords()
			if w.chance(2) {
				w.checkExport()
			}
		}
		w.settle()
		for slices.ContainsFunc(w.current, func(r *request) bool { return r != nil && r.reply == nil }) {
			w.sendCopy(w.current[slices.IndexFunc(w.current, func(r *request) bool { return r != nil && r.reply == nil })])
			w.finishProcesses()
			w.recoverAll()
		}
		w.checkEffects()
	})
}

// onceWindow outlasts all jumps of the clocks.
const onceWindow = 100 * shard.LaneTTL

// Some counters share a shard, so that a request can meet the record of another without its keys.
var onceCounters = []string{"n1", "n2", "{n1}twin", "{jobs}n", "{mixed}n"}

type onceWorld struct {
	*world
	requests []*request
	current  []*request // of each program
}

// request is a command or an EXEC of a program.
type request struct {
	program  int
	once     kv.Once
	cmds     []kv.Command
	exec     bool
	blocks   bool
	timedOut bool      // a copy has tried to store its timeout
	reply    *kv.Reply // the first that a copy got
}

// chooseRequest mostly returns what a program is waiting for, and sometimes an old request of a thawed node.
func (w *onceWorld) chooseRequest() *request {
	if n := len(w.requests); n > 0 && w.chance(40) {
		return w.requests[n-1-w.rng.IntN(min(n, 8))]
	}
	program := w.rng.IntN(len(w.current))
	if r := w.current[program]; r != nil && r.reply == nil {
		return r
	}
	r := &request{program: program, exec: w.chance(30)}
	r.cmds = []kv.Command{w.randomCommand()}
	if r.exec {
		r.cmds = append(r.cmds, w.randomCommand(), command("INCR", pick(w.world, onceCounters...)))
	} else if w.chance(20) {
		r.cmds[0] = command("BLPOP jobs 1")
		r.blocks = true
	}
	first, _ := shard.SlotRange(shardsOf(r.cmds...)[0], shards)
	tag := shard.TagOf(first)
	r.once = kv.Once{Key: fmt.Append(tag[:], program), Number: uint64(len(w.requests)), Checksum: w.rng.Uint64(), Window: onceWindow}
	w.current[program] = r
	w.requests = append(w.requests, r)
	return r
}

func (w *onceWorld) randomCommand() kv.Command {
	counter := pick(w.world, onceCounters...)
	return command(pick(w.world, [][]any{
		{"INCR", counter}, {"INCR", counter}, {"RPUSH jobs", w.rng.Uint64()}, {"LPOP jobs"}, {"LPOP jobs"},
		{"RPUSH mixed x"}, {"INCR mixed"}, {"DEL mixed other"}, {"MSET other 1 mixed 1"},
	}...)...)
}

// covered returns the request's commands as a node puts them into a batch.
func (r *request) covered(waits bool) []kv.Command {
	cmds := slices.Clone(r.cmds)
	cmds[0].Once = new(r.once)
	cmds[0].Once.Waits = waits
	if r.exec {
		cmds[0].Once.Commands = len(cmds)
	}
	return cmds
}

func (w *onceWorld) sendCopy(r *request) {
	w.spawn(func(p *process) {
		if r.blocks && !w.wait(p, r) {
			return
		}
		r.timedOut = r.timedOut || r.blocks
		w.attempt(p, r, false)
	})
}

// wait is a blocking pop until its timeout. It returns false if it ends before.
func (w *onceWorld) wait(p *process, r *request) bool {
	for range 2 {
		reply, ok := w.attempt(p, r, true)
		if !ok || reply.Kind != kv.Nil && reply.Kind != kv.NilArray {
			return false
		}
		p.idle()
	}
	return true
}

// attempt tries one way. It returns false if that gives no reply.
func (w *onceWorld) attempt(p *process, r *request, waits bool) (reply kv.Reply, ok bool) {
	cmds := r.covered(waits)
	repeated := r.reply != nil
	var replies []kv.Reply
	way := pick(w.world, "batch", "wide batch", "spanning batch", "transaction", "probe")
	switch {
	case way == "probe" && !r.exec:
		replies = w.probe(cmds[0])
	case way == "batch" && !r.exec && len(shardsOf(cmds...)) == 1:
		replies = w.batch(p, r, cmds, false)
	case way == "wide batch":
		replies = w.batch(p, r, cmds, true)
	case way == "spanning batch":
		replies = w.spanning(p, cmds)
	default:
		way = "transaction"
		replies = w.transaction(p, r, cmds)
	}
	if replies == nil {
		return kv.Reply{}, false
	}
	reply = replies[0]
	if r.exec && way != "transaction" {
		reply = kv.ArrayOf(replies...)
		w.reached["EXEC in a "+way]++
	}
	if repeated {
		w.reached["replay in a "+way]++
	}
	w.answer(r, reply, waits)
	return reply, true
}

// probe answers a pop by a read, if a node would.
func (w *onceWorld) probe(cmd kv.Command) []kv.Reply {
	probe, ok := condition.Probe(cmd)
	if !ok {
		return nil
	}
	s := shardsOf(probe)[0]
	leader := w.route(s).leader
	code, answer := leader.Publish().Read(&leader.rows, s, probe)
	if reply, found := condition.Interpret(cmd, answer); code == machine.OK && found == condition.Nothing {
		return []kv.Reply{reply}
	}
	return nil
}

// batch sometimes holds two copies, as when both reach one node.
func (w *onceWorld) batch(p *process, r *request, cmds []kv.Command, wide bool) []kv.Reply {
	p.id.Seq++
	s := shardsOf(cmds...)[0]
	b := machine.Batch{Lane: p.id.Lane, Seq: p.id.Seq, Shard: s, Stamp: w.route(s).leader.Clock(), Wide: wide, Commands: cmds}
	if w.chance(30) {
		b.Commands = slices.Concat(cmds, cmds)
	}
	reply, answered := p.deliver(b)
	if !answered || reply.Code != machine.OK {
		return nil
	}
	first, second := reply.Replies[:len(cmds)], reply.Replies[len(cmds):]
	if len(second) > 0 {
		w.reached["two copies in a batch"]++
		if !slices.Equal(encodeReplies(first), encodeReplies(second)) {
			w.fail("REPLY", "two copies of %s in a batch got %q", r.cmds[0].Name(), encodeReplies(reply.Replies))
		}
	}
	return first
}

// spanning adds another command, as a pipeline does. So the record may be in a Prepare or in the Commit.
func (w *onceWorld) spanning(p *process, cmds []kv.Command) []kv.Reply {
	batches := p.divide(&operation{bodies: [][]kv.Command{append(cmds, command("INCR bystander"))}})
	if batches == nil {
		return nil
	}
	p.id.Seq++
	s := txn.NewSharedCommit(p.id, pick(w.world, batches[0].Shares...).Group, batches...)
	p.id.Seq++ // the place of the drops
	err := s.Prepare(p)
	if err == nil {
		err = s.Commit(p)
	}
	if task, _ := s.Finish(); task != nil {
		w.spawn(func(p *process) { _ = task(p) })
	}
	if err != nil {
		return nil
	}
	return batches[0].Replies()[:len(cmds)]
}

// shortDisk is a cluster in which no step may add data.
type shortDisk struct{ *process }

func (c shortDisk) Send(steps []txn.Step) []error {
	if slices.ContainsFunc(steps, func(s txn.Step) bool { return s.Grows }) {
		c.w.fail("SPACE", "a short disk would refuse a command that frees space")
	}
	return c.process.Send(steps)
}

// transaction returns one reply, also for an EXEC.
func (w *onceWorld) transaction(p *process, r *request, cmds []kv.Command) []kv.Reply {
	var cluster txn.Cluster = p
	if !slices.ContainsFunc(cmds, kv.Command.Grows) {
		cluster = shortDisk{p}
	}
	p.id.Seq++
	plan := txn.Plan{Now: func() int64 { return w.now }}
	a := txn.Begin(cluster, txn.Owner{Origin: p.id.Lane.Origin, Num: p.id.Seq}, plan, cmds[0].AllKeys())
	result := a.Run(nil, func(tx *txn.Tx) (kv.Reply, error) {
		if !r.exec {
			return tx.Exec(cmds[0])
		}
		exec := func(cmd kv.Command) kv.Reply {
			reply, _ := tx.Exec(cmd) // Run returns the error too.
			return reply
		}
		reply, replayed := r.once.Run(exec, func() (kv.Reply, bool) {
			all := kv.ArrayOf()
			for _, cmd := range r.cmds {
				all.Items = append(all.Items, exec(cmd))
			}
			return all, true
		})
		if replayed {
			w.reached["EXEC replayed"]++
		}
		return reply, nil
	})
	if p.end(a) != nil || result.Err != nil {
		return nil
	}
	return []kv.Reply{result.Reply}
}

// answer compares the reply of a copy with the first.
func (w *onceWorld) answer(r *request, reply kv.Reply, waits bool) {
	switch {
	case reply.Kind == kv.Error && strings.HasPrefix(string(reply.Data), "ONCE "):
		if w.current[r.program] == r {
			w.fail("REPLY", "the newest request of a program got %s", reply.Data)
		}
		w.reached["copy overtaken"]++
		return
	case reply.IsWaitOver() && !r.timedOut:
		w.fail("REPLY", "a blocking pop has ended before its timeout")
	case reply.IsWaitOver():
		w.reached["timeout replayed"]++
		reply = kv.Reply{Kind: kv.NilArray}
	case waits && reply.Kind == kv.NilArray:
		return
	}
	if r.reply == nil {
		r.reply = &reply
		return
	}
	if !slices.Equal(reply.Append(nil), r.reply.Append(nil)) {
		w.fail("REPLY", "copies of %s got %q and %q", r.cmds[0].Name(), r.reply.Append(nil), reply.Append(nil))
	}
	switch reply.Kind {
	case kv.Nil:
		w.reached["nil replayed"]++
	case kv.Error:
		w.reached["error replayed"]++
	}
}

// checkRecords fails if a late copy of a request that has its reply would run.
func (w *onceWorld) checkRecords() {
	for _, r := range w.requests[max(len(w.requests)-8, 0):] {
		s := shardsOf(r.cmds...)[0]
		g := w.serving(s)
		if r.reply == nil || g == nil || g.leader.Publish().Transactions().Blocks(r.once.RecordKey(), true) {
			continue
		}
		if _, replayed := (kv.Env{}).Replay(g.leader.Publish().Keyspace(&g.leader.rows, s), &r.once); !replayed {
			w.fail("EFFECT", "%s has its reply, and no record", r.cmds[0].Name())
		}
	}
}

// checkEffects compares the counters and the queue with what the programs were told.
func (w *onceWorld) checkEffects() {
	counts := map[string]int{}
	var pushed, found []string
	for _, r := range w.requests {
		replies := []kv.Reply{*r.reply}
		if r.exec {
			replies = r.reply.Items
		}
		for i, cmd := range r.cmds {
			switch key := string(cmd.Args[0]); {
			case key != "jobs":
				counts[key]++
			case cmd.Name() == "rpush":
				pushed = append(pushed, string(cmd.Args[1]))
			case replies[i].Kind == kv.Bulk:
				found = append(found, string(replies[i].Data))
			case replies[i].Kind == kv.Array:
				found = append(found, string(replies[i].Items[1].Data))
			}
		}
	}
	for _, name := range onceCounters {
		if got, _ := strconv.Atoi(string(w.read("GET", name).Data)); got != counts[name] {
			w.fail("EFFECT", "%s is %d after %d increments", name, got, counts[name])
		}
	}
	for _, job := range w.read("LRANGE jobs 0 -1").Items {
		found = append(found, string(job.Data))
	}
	slices.Sort(pushed)
	slices.Sort(found)
	if !slices.Equal(pushed, found) {
		w.fail("EFFECT", "%d jobs were pushed, and %d were popped or are left", len(pushed), len(found))
	}
}

func (w *onceWorld) read(words ...any) kv.Reply {
	cmd := command(words...)
	s := shardsOf(cmd)[0]
	leader := w.serving(s).leader
	_, reply := leader.Publish().Read(&leader.rows, s, cmd)
	return reply
}
