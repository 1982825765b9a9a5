//go:build chaos

package chaos

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/chaos/plan"
	"shardkv/internal/tooling/chaos/txnload"
	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// restBound is how long the planner may take to work a change of hosts off.
const restBound = 5 * time.Minute

// beginAuto forms a cluster from the first of so many automatic hosts, and starts clients and backups.
func beginAuto(t *testing.T, seed uint64, hosts, first int, replaceAfter string) *run {
	t.Helper()
	w := newWorld(t, harness.Automatic(hosts))
	w.cluster.ReplaceAfter, w.cluster.RebalanceAfter = replaceAfter, "5s"
	w.cluster.MinGroups = 3
	for _, m := range w.members[:first] {
		must(t, m.up())
	}
	w.awaitRest("formed")
	must(t, load.Fill(w.targets()[:first], bulk))
	txns, err := txnload.Start("t.", seed, w.root, w.targets)
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	r := &run{t: t, w: w, l: load.Start(clients/2, seed, w.targets), txns: txns, x: newWatch(w), ctx: ctx}
	r.stop = sync.OnceFunc(func() {
		cancel()
		r.l.Stop()
		r.txns.Stop()
		r.tasks.Wait()
	})
	t.Cleanup(r.stop)
	r.tasks.Go(func() { r.backups(ctx) })
	return r
}

func (w *world) awaitRest(what string) (s api.Status) {
	w.t.Helper()
	must(w.t, harness.Await(restBound, func(ctx context.Context) (err error) {
		if s, err = w.cluster.AtRest(ctx); err != nil {
			wait(ctx, time.Second)
		}
		return err
	}))
	held := ""
	for _, m := range s.Members {
		held += fmt.Sprint(" ", m.Node, m.Groups)
	}
	w.note("%s, at rest:%s", what, held)
	return s
}

// awaitSpread also wants the voters of each Raft group in three zones.
func (w *world) awaitSpread(what string) {
	w.t.Helper()
	s := w.awaitRest(what)
	for _, g := range append(s.Groups, api.Group{Servers: s.Ctrler.Servers}) {
		zones := map[string]bool{}
		for _, r := range g.Servers {
			zones[w.cluster.Node(r.Node).Zone] = true
		}
		if len(zones) != 3 {
			w.t.Errorf("%s: %s is in the zones %v", what, api.GroupName(g.GID), zones)
		}
	}
}

func (w *world) named(names string) (list []*member) {
	for _, name := range names {
		list = append(list, w.members[name-'a'])
	}
	return list
}

// endAuto judges the run at the hosts that are left.
func (r *run) endAuto() {
	r.t.Helper()
	r.stop()
	_, crashes := r.w.logs()
	for _, crash := range crashes {
		r.t.Error(crash)
	}
	r.w.members = slices.DeleteFunc(r.w.members, func(m *member) bool { return !m.Running() })
	cli := func(args ...string) {
		if out, errs, status := r.w.members[0].CLI(changeBound, args...); status != 0 {
			r.t.Errorf("%q: exit status %d\n%s%s", args, status, out, errs)
		}
	}
	// verify compares with one config, and the planner may still colocate the shards of the last transactions.
	cli("rebalance", "pause")
	verify(r.t, r.w, r.l, r.txns, r.x)
	cli("rebalance", "resume")
	cli("status", "--check")
	if r.t.Failed() {
		must(r.t, r.w.keep(r.l))
	}
}

// TestAutoLifeCycle goes from three hosts to nine and back with one file, through the
// outage of a zone and the loss of a host.
func TestAutoLifeCycle(t *testing.T) {
	r := beginAuto(t, 1, 9, 3, "30s")
	w, c := r.w, r.w.members[2]
	for _, names := range []string{"d", "efghi"} {
		for _, m := range w.named(names) {
			must(t, m.up())
		}
		w.awaitSpread("with " + names)
	}

	for _, m := range w.named("adg") {
		must(t, m.down())
	}
	if _, errs, status := c.CLI(time.Minute, "set", "during", "the outage"); status != 0 {
		t.Errorf("set without a zone: %s", errs)
	}
	wait(t.Context(), recover)
	if _, errs, status := c.CLI(time.Minute, "del", "during"); status != 0 {
		t.Errorf("del without a zone: %s", errs)
	}
	before := r.txns.Progress()
	must(t, harness.Await(votersBound, func(context.Context) error {
		if idle := r.txns.Idle(before); len(idle) > 0 {
			return fmt.Errorf("without a zone: no progress of %v", idle)
		}
		return nil
	}))
	for _, m := range w.named("adg") {
		must(t, m.up())
	}
	w.awaitSpread("the zone is back")

	must(t, w.members[1].down())
	w.awaitSpread("b is lost")
	if _, errs, status := c.CLI(time.Minute, "node", "remove", "b"); status != 0 {
		t.Fatalf("node remove: %s", errs)
	}

	for _, m := range w.named("aefdi") {
		if _, errs, status := c.CLI(restBound, "node", "drain", m.Name, "--wait", "--timeout", "4m"); status != 0 {
			t.Fatalf("node drain %s: %s", m.Name, errs)
		}
		if status, err := m.ExitCode(); status != 0 || err != nil || len(m.ReplicaDirs()) > 0 {
			t.Fatalf("drained %s: exit status %d, %v; it keeps %q", m.Name, status, err, m.ReplicaDirs())
		}
		m.stopped.Store(true)
		w.note("%s is drained", m.Name)
	}
	w.awaitSpread("drained to three")
	r.endAuto()
}

// TestAutoMixed breaks processes and links while replicas move: a host counts as lost after
// three seconds, so most faults have its replicas rebuilt, and it returns in the middle of that.
func TestAutoMixed(t *testing.T) {
	seeds, shape := settings(t)
	shape.Length *= 3
	if len(shape.Only) == 0 {
		shape.Only = []plan.Kind{plan.Kill, plan.KillCtrl, plan.KillAll, plan.Pause, plan.Rolling, plan.Half, plan.Isolate, plan.Unplug, plan.Bridge, plan.OneWay, plan.Flap}
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			r := beginAuto(t, seed, shape.Nodes, shape.Nodes, "3s")
			formed, _ := r.w.logs()
			n := newNemesis(r.w, r.x)
			n.run(t.Context(), shape.Length, plan.Faults(seed, shape), nil)
			for _, err := range n.faults {
				t.Errorf("injection: %v", err)
			}
			r.w.awaitSpread("healed")
			happened, _ := r.w.logs()
			t.Logf("fired:%s; happened: %v", counts(n.fired), happened)
			if happened[deletions] == formed[deletions] {
				t.Error("no replica has moved")
			}
			r.endAuto()
		})
	}
}

// TestAutoFifty starts the largest supported cluster at once, which overloads a small machine.
func TestAutoFifty(t *testing.T) {
	specs := harness.Automatic(50)
	for i := range specs {
		specs[i].Name = fmt.Sprint("n", i)
	}
	c, err := harness.New(t.TempDir(), harness.Settings{Shards: 256, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	must(t, err)
	defer func() {
		if t.Failed() {
			c.Logs(t.Output(), 20)
		}
		c.Close()
	}()
	var starts sync.WaitGroup
	for _, n := range c.Nodes {
		starts.Go(func() {
			if err := n.Start(); err != nil {
				t.Error(err)
			}
		})
	}
	starts.Wait()
	must(t, harness.Await(restBound, func(ctx context.Context) error {
		s, err := c.AtRest(ctx)
		if err == nil && len(s.Members) != len(specs) {
			err = fmt.Errorf("%d members", len(s.Members))
		}
		if err != nil {
			wait(ctx, 5*time.Second)
		}
		return err
	}))
}
