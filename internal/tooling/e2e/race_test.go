//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

const (
	racers     = 10 // processes at once
	raceBound  = 60 * time.Second
	racePauses = 2               // at least
	ctrlerRest = 2 * time.Second // between two pauses of the ctrler's leader
	ctrlerStop = time.Second     // how long one is: longer than an election takes
	longStop   = 7 * time.Second // the same, where a process gives up before its node goes on
)

// racer is one `shardkv group` process and what became of it.
type racer struct {
	verb    string
	args    []string
	num     uint64 // of the config that it made, as it was told; 0: none
	inDoubt bool   // neither done nor refused
	said    string // on standard error
}

func (r *racer) String() string {
	return fmt.Sprintf("group %s %s", r.verb, strings.Join(r.args, " "))
}

// reasons are all that a change may be refused for, the last one while the ctrler's
// leader is away.
var reasons = regexp.MustCompile(`group \d+ is already in config \d+|group \d+ is not in config \d+|shard \d+ is already on group \d+|` +
	`group \d+ has only just left: try again|the leader of group \d+ does not answer|no group would be left to own the shards|the ctrler has no leader that answers, nothing was changed`)

// doubt is what a change that may yet have been made says.
var doubt = regexp.MustCompile(`the change may (still be|have been) made`)

// TestRacingChanges starts ten processes at once, again and again, that join,
// leave and move, while the ctrler's leader is paused every 2 s: each that says
// it is done has made one config of its own, with exactly what it asked for;
// numbers have no gap and no config is nobody's; each that is refused says why.
func TestRacingChanges(t *testing.T) {
	skipIfShort(t)
	c := three(t, 1, 2, 3)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 1))
	base := newest(t, c.Nodes[0])
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	paused := pauseCtrler(ctx, c)
	var all []*racer
	for round := 0; round < rounds(5, 100) || paused.made.Load() < racePauses; round++ {
		var wg sync.WaitGroup
		for range racers {
			r, n := drawn(rnd, c.Shards), c.Nodes[rnd.IntN(len(c.Nodes))]
			all = append(all, r)
			wg.Go(func() { r.run(n) })
		}
		wg.Wait()
	}
	cancel()
	must(t, <-paused.done)
	must(t, c.AwaitServing(settleBound+formBound))
	countConfigs(t, c, base, all)
	t.Logf("the ctrler's leader was paused %d times", paused.made.Load())
	replicasEqual(t, c.Nodes[0])
}

// drawn is a change that may well be refused.
func drawn(rnd *rand.Rand, shards int) *racer {
	gid := fmt.Sprint(rnd.IntN(3) + 1)
	switch rnd.IntN(4) {
	case 0:
		return &racer{verb: api.Join, args: []string{gid}}
	case 1:
		return &racer{verb: api.Leave, args: []string{gid}}
	}
	return &racer{verb: api.Move, args: []string{fmt.Sprint(rnd.IntN(shards)), gid}}
}

// run carries the change out, whatever becomes of it.
func (r *racer) run(n *harness.Node) {
	out, errs, status := n.CLI(raceBound, append([]string{"group", r.verb, "-o", "json"}, r.args...)...)
	var done api.Changed
	switch r.said = errs; {
	case status == 0 && json.Unmarshal([]byte(out), &done) == nil:
		r.num = done.ConfigNum
	case status != 1 || doubt.MatchString(errs):
		r.inDoubt = true
	}
}

// pauses are how often the ctrler's leader was paused so far; done gives what
// went wrong, once it is no more.
type pauses struct {
	made atomic.Int64
	done chan error
}

// pauseCtrler pauses whoever leads the ctrler, every 2 s until ctx ends.
func pauseCtrler(ctx context.Context, c *harness.Cluster) *pauses {
	p := &pauses{done: make(chan error, 1)}
	stops := []time.Duration{ctrlerStop, longStop}[:rounds(1, 2)]
	go func() {
		for i := 0; ; i++ {
			select {
			case <-ctx.Done():
				p.done <- nil
				return
			case <-time.After(ctrlerRest):
			}
			n, err := leaderOf(c, 0)
			if err == nil {
				err = n.Pause()
			}
			if err == nil {
				p.made.Add(1)
				<-time.After(stops[i%len(stops)])
				err = n.Resume()
			}
			if err != nil {
				p.done <- err
				return
			}
		}
	}()
	return p
}

// countConfigs holds the configs after base against what the processes were told.
func countConfigs(t *testing.T, c *harness.Cluster, base uint64, all []*racer) {
	t.Helper()
	var last api.Config
	must(t, c.Nodes[0].Get(t.Context(), "/v1/config", &last))
	makers := map[uint64]*racer{}
	var open []*racer // in doubt, and no config found that is theirs
	refused := 0
	for _, r := range all {
		switch {
		case r.inDoubt:
			open = append(open, r)
		case r.num == 0:
			refused++
			if strings.Count(r.said, "\n") != 1 || !reasons.MatchString(r.said) {
				t.Errorf("%v was refused, and said %q", r, r.said)
			}
		case makers[r.num] != nil:
			t.Errorf("%v and %v both made config %d", makers[r.num], r, r.num)
		case r.num <= base || r.num > last.Num:
			t.Errorf("%v made config %d; the race began at %d and ended at %d", r, r.num, base, last.Num)
		default:
			makers[r.num] = r
		}
	}
	doubts := len(open)
	before := configAt(t, c, base)
	for num := base + 1; num <= last.Num; num++ {
		now := configAt(t, c, num)
		maker := makers[num]
		if maker == nil { // somebody's who could not be told
			i := slices.IndexFunc(open, func(r *racer) bool { return r.made(before, now) == nil })
			if i < 0 {
				t.Errorf("config %d was made by nobody: %v, before %v", num, now, before)
			} else {
				open = slices.Delete(open, i, i+1)
			}
		} else if err := maker.made(before, now); err != nil {
			t.Errorf("%v made config %d: %v", maker, num, err)
		}
		before = now
	}
	t.Logf("%d changes: %d done, %d refused, %d in doubt; %d configs", len(all), len(makers), refused, doubts, last.Num-base)
	if len(makers) == 0 || refused == 0 {
		t.Error("too little happened for the race to mean anything")
	}
}

func configAt(t *testing.T, c *harness.Cluster, num uint64) (cfg api.Config) {
	t.Helper()
	must(t, c.Nodes[0].Get(t.Context(), fmt.Sprint("/v1/config?num=", num), &cfg))
	if cfg.Num != num {
		t.Fatalf("asked for config %d, told of %d", num, cfg.Num)
	}
	return cfg
}

// made returns nil if the step from one config to the next is the change, whole
// and alone.
func (r *racer) made(before, after api.Config) error {
	first := r.args[0]
	_, was := before.Groups[first]
	_, is := after.Groups[first]
	if r.verb != api.Move {
		by := map[string]int{api.Join: 1, api.Leave: -1}[r.verb]
		if is != (r.verb == api.Join) || was == is || len(after.Groups) != len(before.Groups)+by {
			return fmt.Errorf("the groups went from %v to %v", before.Groups, after.Groups)
		}
		return even(after)
	}
	if len(after.Groups) != len(before.Groups) {
		return fmt.Errorf("the groups went from %v to %v", before.Groups, after.Groups)
	}
	moved := 0
	for s, owner := range after.Shards {
		if owner == before.Shards[s] {
			continue
		}
		if moved++; fmt.Sprint(s) != first || fmt.Sprint(owner) != r.args[1] {
			return fmt.Errorf("shard %d went from group %d to %d", s, before.Shards[s], owner)
		}
	}
	if moved != 1 {
		return fmt.Errorf("%d shards changed owner", moved)
	}
	return nil
}

// even returns nil if the groups of a config own as many shards each, or one
// more.
func even(c api.Config) error {
	have := map[string]int{}
	for gid := range c.Groups {
		have[gid] = 0
	}
	for _, owner := range c.Shards {
		have[fmt.Sprint(owner)]++
	}
	least, most := len(c.Shards), 0
	for _, n := range have {
		least, most = min(least, n), max(most, n)
	}
	if most-least > 1 || len(have) != len(c.Groups) {
		return fmt.Errorf("the shards are spread as %v over groups %v", have, c.Groups)
	}
	return nil
}
