//go:build chaos

package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/chaos/plan"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/pointtest"
)

const pointEvery = 500 * time.Millisecond

// TestRestorePoints saves points under the faults of TestMixed. Each must equal a full export of its cut.
func TestRestorePoints(t *testing.T) {
	seeds, shape := settings(t)
	shape.Gap *= 2 // A cut needs every group, so it succeeds mostly between faults.
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { restorePoints(t, seed, shape) })
	}
}

func restorePoints(t *testing.T, seed uint64, shape plan.Shape) {
	r := begin(t, seed)
	points, err := pointtest.Open(t.Context(), filepath.Join(r.w.root, "points"), r.w.post)
	must(t, err)
	defer points.Close()
	p := &pointChecker{t: t, points: points}
	r.tasks.Go(func() { r.w.changeEveryType(r.ctx, seed) })
	r.tasks.Go(func() {
		for wait(r.ctx, pointEvery) {
			if err := p.next(); err != nil {
				r.w.note("no point was checked: %v", err)
			}
		}
	})
	n := newNemesis(r.w, r.x)
	n.run(t.Context(), shape.Length, plan.Faults(seed, shape), plan.Changes(seed, shape))
	for _, m := range r.w.members {
		must(t, m.up())
	}
	r.stop()
	t.Logf("%d increments were checked, of which %d replace something; fired:%s", p.increments, p.replacing, counts(n.fired))
	if p.increments == 0 {
		t.Error("no increment was checked under the faults")
	}

	must(t, harness.Await(votersBound, func(context.Context) error { return p.next() }))
	client := &harness.Client{Addr: r.w.members[0].view().Client}
	defer client.Close()
	must(t, harness.Await(votersBound, func(context.Context) error {
		if _, _, err := client.Do("FLUSHALL"); err != nil {
			return err
		}
		return p.next()
	}))
	_, crashes := r.w.logs()
	for _, crash := range crashes {
		t.Error(crash)
	}
}

type pointChecker struct {
	t                     *testing.T
	points                *pointtest.Points
	increments, replacing int
}

// next saves a point, and fails the test if it is wrong. An error means that a fault was in the way.
func (p *pointChecker) next() error {
	point, err := p.points.Save(p.t.Context(), false)
	if err != nil {
		return err
	}
	err = p.points.Check(p.t.Context(), point)
	switch {
	case errors.Is(err, pointtest.ErrUnreadable):
		return err
	case err != nil:
		p.t.Errorf("point %s: %v", point.ID, err)
	case !point.Full:
		p.increments++
		p.replacing += min(1, len(p.points.Cut().Replaced()))
	}
	return nil
}

// anyNode prefers a node that runs.
func (w *world) anyNode() *harness.Node {
	for _, i := range rand.Perm(len(w.members)) {
		if w.members[i].usable() {
			return w.members[i].view()
		}
	}
	return w.members[0].view()
}

// post sends each call of a backup to another node.
func (w *world) post(ctx context.Context, path string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return w.anyNode().Post(ctx, path, in, out)
}

// In these commands # stands for a number.
var everyType = []string{
	"SET s# #", "SET s# # PX #00", "SETRANGE long 1100000 #", "DEL s# h# l# z#", "RENAME s# s#0", "MSET s# a s#0 b", "PEXPIRE h# #00", "PERSIST h#",
	"HSET h# f# #", "HPEXPIRE h# #00 FIELDS 1 f#", "RPUSH l# # #", "LMOVE l# l#0 LEFT RIGHT", "SADD t# #", "SPOP t#", "ZINCRBY z# 1 m",
	"XADD x# MAXLEN 5 * f #", "XGROUP CREATE x# g 0", "XREADGROUP GROUP g c STREAMS x# >", "PFADD p #", "GEOADD g # # m",
}

// changeEveryType writes and flushes databases that the other workloads leave alone. The outcomes
// do not matter, since points are compared with their cuts.
func (w *world) changeEveryType(ctx context.Context, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 1))
	for round := 0; wait(ctx, 100*time.Millisecond); round++ {
		var commands [][]string
		for range 20 {
			line := strings.ReplaceAll(everyType[r.IntN(len(everyType))], "#", fmt.Sprint(1+r.IntN(20)))
			commands = append(commands, strings.Fields(line))
		}
		switch r.IntN(12) {
		case 0:
			commands = append(commands, []string{"FLUSHDB"})
		case 1, 2: // A flush of so many keys in one shard takes a new slot.
			for i := range 100 {
				commands = append(commands, []string{"SET", fmt.Sprint("{many}", i), "v"})
			}
		case 3:
			library := fmt.Sprintf("#!lua name=points\nredis.register_function('round', function() return %d end)", round)
			commands = append(commands, []string{"FUNCTION", "LOAD", "REPLACE", library})
		case 4:
			commands = append(commands, []string{"FUNCTION", "DELETE", "points"})
		}
		client := &harness.Client{Addr: w.anyNode().Client}
		if _, _, err := client.Do("SELECT", fmt.Sprint(11+200*r.IntN(2))); err == nil {
			client.Pipeline(commands...)
		}
		client.Close()
	}
}
