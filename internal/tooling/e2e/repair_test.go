//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

const repairShards = 6

// wreck is a cluster whose groups have their own nodes, named g1x, g1y and so on.
// Group 1 never dies, and its first node is the ctrler.
type wreck struct {
	*harness.Cluster
	t    *testing.T
	ctl  *harness.Node
	conn *harness.Client
	want [repairShards]map[string]any // nil values are keys that must be gone
}

func newWreck(t *testing.T, groups, replicas int) *wreck {
	t.Parallel()
	var specs []harness.Spec
	for i := range groups * replicas {
		gid := 1 + i/replicas
		specs = append(specs, harness.Spec{
			Name: fmt.Sprintf("g%d%c", gid, 'x'+i%replicas), Ctrler: i == 0, Groups: []int{gid}, Extra: "[migration]\npull_rate = \"1MiB/s\"\n",
		})
	}
	c := newCluster(t, harness.Settings{Shards: repairShards, CtrlerReplicas: 1, GroupReplicas: replicas}, specs...)
	w := &wreck{Cluster: c, t: t, ctl: c.Nodes[0], conn: &harness.Client{Addr: c.Nodes[0].Client}}
	t.Cleanup(w.conn.Close)
	must(t, c.Start())
	w.await("all groups in the config", func(s api.Status) bool {
		return len(s.Groups) == groups && !slices.ContainsFunc(s.Groups, func(g api.Group) bool { return !g.InConfig })
	})
	must(t, c.AwaitServing(leaderBound))
	for s := range w.want {
		w.want[s] = map[string]any{}
		w.write(s, 2, "first")
	}
	return w
}

func (w *wreck) await(what string, ok func(api.Status) bool) {
	w.t.Helper()
	must(w.t, harness.Await(leaderBound, func(ctx context.Context) error {
		s, err := w.ctl.Status(ctx)
		if err == nil && !ok(s) {
			err = fmt.Errorf("waiting for %s: %+v", what, s)
		}
		return err
	}))
}

// write sets the first n keys of a shard.
func (w *wreck) write(s, n int, value string) {
	w.t.Helper()
	for i := 0; n > 0; i++ {
		if key := fmt.Sprint("k", i); shard.Of([]byte(key), repairShards) == shard.ID(s) {
			_, _, err := w.conn.Retry(refusedBound, "SET", key, value)
			must(w.t, err)
			w.want[s][key], n = value, n-1
		}
	}
}

func (w *wreck) lose(shards ...int) {
	for _, s := range shards {
		for key := range w.want[s] {
			w.want[s][key] = nil
		}
	}
}

func (w *wreck) shardsOf(gid int) (list []int) {
	var config api.Config
	must(w.t, w.ctl.Get(w.t.Context(), "/v1/config", &config))
	for s, owner := range config.Shards {
		if int(owner) == gid {
			list = append(list, s)
		}
	}
	return list
}

func (w *wreck) kill(names ...string) {
	for _, name := range names {
		must(w.t, w.Node(name).Kill())
	}
}

// run runs a command that must succeed and print the given parts.
func (w *wreck) run(command string, parts ...string) {
	w.t.Helper()
	out, errs, status := w.ctl.CLI(time.Minute, strings.Fields(command)...)
	w.t.Logf("shardkv %s\n%s%s", command, out, errs)
	if status != 0 || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(out+errs, part) }) {
		w.t.Fatalf("exit status %d, want 0 and %q", status, parts)
	}
}

// caughtUp waits until every replica has applied what was acknowledged so far.
func (w *wreck) caughtUp() { replicasEqual(w.t, w.ctl) }

// startMove returns once a part of a large shard has been copied.
func (w *wreck) startMove(from, to int) (s int) {
	s = w.shardsOf(from)[0]
	w.write(s, 40, strings.Repeat("v", 100_000))
	w.caughtUp()
	w.run(fmt.Sprint("group move ", s, " ", to))
	w.await("a partial copy", func(s api.Status) bool {
		return len(s.Migrations) == 1 && s.Migrations[0].State == "pulling" && s.Migrations[0].Bytes > 0
	})
	return s
}

// check waits until nothing moves, and compares every key and all replicas.
func (w *wreck) check() {
	w.t.Helper()
	must(w.t, w.AwaitServing(leaderBound))
	for s, keys := range w.want {
		for key, want := range keys {
			if got, _, err := w.conn.Retry(refusedBound, "GET", key); err != nil || got != want {
				w.t.Fatalf("%s of shard %d is %.20v (%v), want %.20v", key, s, got, err, want)
			}
		}
	}
	replicasEqual(w.t, w.ctl)
}

// Two groups die, and one is told to leave first. Afterwards its gid is used again,
// by a node that comes back with its old data.
func TestAbandonRunbook(t *testing.T) {
	skipIfShort(t)
	w := newWreck(t, 3, 1)
	w.lose(slices.Concat(w.shardsOf(2), w.shardsOf(3))...)
	if _, errs, status := w.ctl.CLI(time.Minute, "group", "abandon", "2", "--accept-data-loss"); status != 1 || !strings.Contains(errs, "has a leader") {
		t.Fatalf("abandoning a live group: exit status %d: %s", status, errs)
	}
	w.kill("g2x", "g3x")
	w.run("group leave 3")
	w.run("group abandon 3 --accept-data-loss", "waits for group 2")
	w.await("the reason", func(s api.Status) bool { return strings.Contains(fmt.Sprint(s.Problems), "repair waits for group 2") })
	if out := runPage(t, w.ctl, "recovery.md", "Abandon a group", "1002", "2", "host-d", "g2x"); !strings.Contains(out, "start empty") {
		t.Errorf("the loss is not reported:\n%s", out)
	}
	w.check()
	w.run("group abandon 2 --accept-data-loss")

	must(t, w.Node("g3x").Start())
	must(t, harness.Await(leaderBound, func(context.Context) error {
		if _, errs, status := w.ctl.CLI(leaderBound, "group", "join", "3", "--wait"); status != 0 {
			return errors.New(errs)
		}
		return nil
	}))
	w.check()
	w.await("no problems", func(s api.Status) bool { return len(s.Problems) == 0 })
}

func TestAbandonDuringMove(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for name, from := range map[string]int{"recipient": 1, "donor": 2} {
		t.Run(name, func(t *testing.T) {
			w := newWreck(t, 2, 1)
			lost := w.shardsOf(2)
			s := w.startMove(from, 3-from)
			w.kill("g2x")
			if w.lose(lost...); from == 1 {
				w.write(s, 1, "the donor still serves")
			}
			w.run("group abandon 2 --accept-data-loss", "start empty")
			w.check()
		})
	}
}

func TestRecoverDuringMove(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for name, from := range map[string]int{"recipient": 1, "donor": 2} {
		t.Run(name, func(t *testing.T) {
			w := newWreck(t, 2, 3)
			s := w.startMove(from, 3-from)
			w.kill("g2y", "g2z")
			w.run("group recover 2 --from g2x --accept-data-loss")
			w.write(s, 1, "after the recovery")
			w.check()
			if !slices.Contains(w.shardsOf(3-from), s) {
				t.Errorf("shard %d has not moved", s)
			}
		})
	}
}

// The survivor has missed two whole moves, one in each direction.
func TestRecoverBehindByMoves(t *testing.T) {
	skipIfShort(t)
	w := newWreck(t, 2, 3)
	out, in := w.shardsOf(2)[0], w.shardsOf(1)[0]
	w.caughtUp()
	w.kill("g2x")
	group(t, w.ctl, "move", fmt.Sprint(out), "1")
	group(t, w.ctl, "move", fmt.Sprint(in), "2")
	w.write(out, 2, "written at group 1")
	w.kill("g2y", "g2z")
	w.lose(in)
	must(t, w.Node("g2x").Start())
	w.await("the survivor", func(s api.Status) bool {
		return slices.ContainsFunc(s.Groups[1].Servers, func(r api.Server) bool { return r.Node == "g2x" && r.Alive })
	})
	w.run("group recover 2 --from g2x --accept-data-loss", fmt.Sprint("start empty: ", in))
	w.check()
	group(t, w.ctl, "move", fmt.Sprint(out), "2")
	w.check()
}
