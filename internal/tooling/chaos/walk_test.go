//go:build chaos

package chaos

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/base/failpoint"
)

// delays that a point may hold its goroutine up for: less than an election takes,
// more, and more than a store may take before its replica gives up.
var delays = []time.Duration{200 * time.Millisecond, 1500 * time.Millisecond, 4 * time.Second}

// planner draws trials from a seed.
type planner struct {
	rnd    *rand.Rand
	delays []time.Duration
}

// arm makes an arm of a point, killing three times out of four.
func (p *planner) arm(point failpoint.Point) *arm {
	a := &arm{Point: point, nth: 1, restart: time.Duration(p.rnd.IntN(300)) * time.Millisecond}
	if point.Need == failpoint.Load {
		a.nth += p.rnd.IntN(2)
	}
	if p.rnd.IntN(4) == 0 {
		a.delay = p.delays[p.rnd.IntN(len(p.delays))]
	}
	return a
}

// promising is where a node must go away for a proposal to be abandoned.
const promising = "ctrler.promise.before"

// trial makes one of some points. One that needs an abandoned proposal brings
// along what leads to that.
func (p *planner) trial(points ...failpoint.Point) (tr trial) {
	var given *arm
	for _, point := range points {
		a := p.arm(point)
		if tr = append(tr, a); a.Need == failpoint.Abandoned {
			given = a
		}
	}
	if given == nil {
		return tr
	}
	i := slices.IndexFunc(tr, func(a *arm) bool { return a.Name == promising })
	if i < 0 {
		i, tr = len(tr), append(tr, p.arm(named(promising)))
	}
	tr[i].delay, tr[i].until = 0, given
	return tr
}

// stage orders trials: first those that make logs grow, then those that rebuild a
// replica from a snapshot, which needs logs that were cut, then those that begin
// with empty disks.
func (tr trial) stage() int {
	switch {
	case tr.forms():
		return 2
	case tr.needs(failpoint.Rebuild):
		return 1
	}
	return 0
}

// cost is what a trial takes, roughly, in seconds.
func (tr trial) cost() int {
	switch {
	case tr.needs(failpoint.Abandoned):
		return 11
	case tr.forms(), tr.needs(failpoint.Farewell):
		return 5
	case tr.needs(failpoint.Rebuild, failpoint.Diverged):
		return 7
	}
	return 4
}

// lives puts trials into an order: each that forms a cluster is followed by its
// part of the others, which are made on that cluster, and see what the first left
// behind. Without any that forms one, each trial stands by itself.
func lives(trials []trial) (list [][]trial) {
	slices.SortStableFunc(trials, func(a, b trial) int { return a.stage() - b.stage() })
	first := slices.IndexFunc(trials, trial.forms)
	if first < 0 {
		first = 0
	}
	others, forming := trials[:first], trials[first:]
	for i, tr := range forming {
		life := []trial{tr}
		for ; i < len(others); i += len(forming) {
			life = append(life, others[i])
		}
		list = append(list, life)
	}
	return list
}

// share distributes lives over clusters such that all take about as long.
func share(list [][]trial, clusters int) [][]trial {
	lanes, took := make([][]trial, clusters), make([]int, clusters)
	for _, life := range list {
		lane := slices.Index(took, slices.Min(took))
		lanes[lane] = append(lanes[lane], life...)
		for _, tr := range life {
			took[lane] += tr.cost()
		}
	}
	return lanes
}

func named(name string) failpoint.Point {
	for _, p := range failpoint.Points {
		if p.Name == name {
			return p
		}
	}
	panic("chaos: no point is called " + name)
}

// chosen is one trial of the points named, as often as wanted.
func (p *planner) chosen(names string, times int) (trials []trial) {
	var points []failpoint.Point
	for _, name := range strings.Split(names, ",") {
		points = append(points, named(name))
	}
	for range times {
		trials = append(trials, p.trial(points...))
	}
	return trials
}

// singles is each point alone, killed and held up.
func (p *planner) singles() (trials []trial) {
	for _, point := range failpoint.Points {
		killed, held := p.trial(point), p.trial(point)
		killed[0].delay, held[0].delay = 0, p.delays[p.rnd.IntN(len(p.delays))]
		trials = append(trials, killed, held)
	}
	return trials
}

// pairs is all pairs of points that go together, or a sample of so many trials.
// Most trials have three pairs. A point of a cluster that forms fires before the
// others in any case, so it makes a pair with each that fires on that cluster.
func (p *planner) pairs(most int) [][]trial {
	open := openPairs()
	list := lives(p.cover(open, func(a, b failpoint.Point) bool { return born(a) == born(b) }))
	for _, life := range list {
		for _, tr := range life[1:] {
			for _, a := range tr {
				for _, first := range life[0] {
					open.close(a.Point, first.Point)
				}
			}
		}
	}
	list = append(list, lives(p.cover(open, func(a, b failpoint.Point) bool { return true }))...)
	for i, life := range list {
		if most -= len(life); most <= 0 {
			return append(list[:i], life[:len(life)+most])
		}
	}
	return list
}

// cover is trials of up to three points that have all open pairs of a kind, and
// closes those.
func (p *planner) cover(open pairs, kind func(a, b failpoint.Point) bool) (trials []trial) {
	for _, two := range open.shuffled(p.rnd) {
		if !open[two] || !kind(two[0], two[1]) {
			continue
		}
		open.close(two[0], two[1])
		points, gain := two[:], 0
		for _, c := range failpoint.Points { // the third that brings most new pairs
			more := 0
			for _, point := range two {
				if open.has(c, point) && kind(c, point) {
					more++
				}
			}
			if more > gain && fit(two[0], two[1], c) {
				points, gain = []failpoint.Point{two[0], two[1], c}, more
			}
		}
		for i, a := range points {
			for _, b := range points[:i] {
				open.close(a, b)
			}
		}
		trials = append(trials, p.trial(points...))
	}
	return trials
}

// pairs are the pairs that no trial has yet, each in one order.
type pairs map[[2]failpoint.Point]bool

func openPairs() pairs {
	open := pairs{}
	for i, a := range failpoint.Points {
		for _, b := range failpoint.Points[:i] {
			open[[2]failpoint.Point{a, b}] = compatible(a, b)
		}
	}
	return open
}

func (o pairs) has(a, b failpoint.Point) bool {
	return o[[2]failpoint.Point{a, b}] || o[[2]failpoint.Point{b, a}]
}

func (o pairs) close(a, b failpoint.Point) {
	delete(o, [2]failpoint.Point{a, b})
	delete(o, [2]failpoint.Point{b, a})
}

// shuffled is all pairs, in an order that the seed gives.
func (o pairs) shuffled(rnd *rand.Rand) (list [][2]failpoint.Point) {
	for i, a := range failpoint.Points {
		for _, b := range failpoint.Points[:i] {
			list = append(list, [2]failpoint.Point{a, b})
		}
	}
	rnd.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

// compatible says whether points may fire at the same time on different nodes of
// three. One node proposes a cluster, and by the time it is known which every one
// has an identity; two farewells need more nodes, a farewell and a lost replica
// too.
func compatible(points ...failpoint.Point) bool {
	count := map[failpoint.Need]int{}
	early := 0 // passed before the proposer is known
	for _, p := range points {
		count[p.Need]++
		if strings.HasPrefix(p.Name, "node.identity.") || strings.HasPrefix(p.Name, "node.replica.") {
			early++
		}
	}
	proposer, farewell := count[failpoint.Proposer]+count[failpoint.Abandoned], count[failpoint.Farewell]
	return proposer < 2 && (proposer == 0 || early == 0) &&
		farewell < 2 && (farewell == 0 || count[failpoint.Rebuild] == 0)
}

// threes is every point once, three at a time on three nodes, as far as they go
// together.
func (p *planner) threes() (trials []trial) {
	list := slices.Clone(failpoint.Points)
	p.rnd.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	for len(list) > 0 {
		var chosen, left []failpoint.Point
		for _, point := range list {
			if together(append(chosen, point)) {
				chosen = append(chosen, point)
			} else {
				left = append(left, point)
			}
		}
		trials, list = append(trials, p.trial(chosen...)), left
	}
	return trials
}

// together says whether points may fire at once, and soon.
func together(points []failpoint.Point) bool {
	for _, p := range points {
		if stage(p) != stage(points[0]) {
			return false
		}
	}
	return fit(points...)
}

// fit says whether one trial has room for the points.
func fit(points ...failpoint.Point) bool {
	most, slow := 3, 0
	for _, p := range points {
		switch p.Need {
		case failpoint.Abandoned:
			most = 2 // the third is a promise
		case failpoint.Diverged, failpoint.Farewell:
			slow++
		}
	}
	return len(points) <= most && slow < 2 && compatible(points...)
}

func stage(p failpoint.Point) int { return trial{{Point: p}}.stage() }

// born says whether a point is passed when a cluster forms.
func born(p failpoint.Point) bool { return trial{{Point: p}}.forms() }

// TestAllPairs: no pair of failpoints is left out of the long walk.
func TestAllPairs(t *testing.T) {
	p := &planner{rnd: rand.New(rand.NewPCG(1, 5)), delays: delays}
	left := openPairs()
	for _, life := range p.pairs(1 << 20) {
		for i, tr := range life {
			with := slices.Clone(tr)
			if i > 0 {
				with = append(with, life[0]...)
			}
			for _, a := range tr {
				for _, b := range with {
					left.close(a.Point, b.Point)
				}
			}
		}
	}
	for two, open := range left {
		if open {
			t.Errorf("%s and %s never meet", two[0].Name, two[1].Name)
		}
	}
}
