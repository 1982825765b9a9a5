package planner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/shard"
)

// A fleet says what its nth host is like.
type fleet struct {
	name             string
	shards, replicas int
	zones            int
	weights          []float64
	step             int // hosts that are added at once
}

var fleets = []fleet{
	{"equal", 256, 3, 0, []float64{1}, 1},
	{"3-zones", 256, 3, 3, []float64{1}, 1},
	{"3-zones-in-threes", 256, 3, 3, []float64{1}, 3},
	{"2-zones", 256, 3, 2, []float64{1}, 1},
	{"5-zones", 256, 3, 5, []float64{1}, 1},
	{"weights", 256, 3, 0, []float64{1, 1, 2, 1, 1.5}, 1},
	{"weights-3-zones", 256, 3, 3, []float64{1, 1, 2, 1, 1.5}, 1},
	{"5-replicas", 256, 5, 0, []float64{1}, 1},
	{"5-replicas-3-zones", 256, 5, 3, []float64{1}, 1},
	{"1-replica", 1024, 1, 0, []float64{1}, 1},
	{"4096-shards", 4096, 3, 3, []float64{1}, 1},
}

func (f fleet) add(m *model) string {
	n, zone := len(m.hosts), ""
	if f.zones > 0 {
		zone = fmt.Sprint("z", n%f.zones)
	}
	return m.add(fmt.Sprintf("h%02d", n), zone, f.weights[n%len(f.weights)]).Name
}

// start begins with three groups. TestGrowthFromOneGroup has the first split, which copies more.
func (f fleet) start(tb testing.TB, hosts int) *model {
	m := newModel(tb, f.shards, f.replicas)
	for range hosts {
		f.add(m)
	}
	m.in.MinGroups = 3
	m.settle()
	m.in.MinGroups = 0
	m.fill()
	return m
}

// grow adds hosts, f.step at a time. It returns the worst deviation from a share at rest, and
// the worst and the mean ratio of the bytes copied to those that the new hosts hold.
func (f fleet) grow(tb testing.TB, hosts int) (deviation, worst, mean float64) {
	m := f.start(tb, f.replicas)
	rounds := (hosts - f.replicas) / f.step
	for range rounds {
		var added []string
		for range f.step {
			added = append(added, f.add(m))
		}
		m.copied = 0
		m.settle()
		ratio := float64(m.copied) / sum(apply(added, func(name string) float64 { return float64(m.held(name)) }))
		deviation, worst, mean = max(deviation, m.deviation()), max(worst, ratio), mean+ratio/float64(rounds)
		if testing.Verbose() {
			tb.Logf("%2d hosts, %2d groups: %4.1f%% off, copied %.2f times", len(m.hosts), len(m.voters)-1, 100*m.deviation(), ratio)
		}
	}
	return deviation, worst, mean
}

// The sizes that most clusters have meet both targets.
func TestSmallClustersMeetTheTargets(t *testing.T) {
	for _, f := range fleets[:4] {
		if deviation, worst, _ := f.grow(t, 6); deviation > 0.15 || worst > 2 {
			t.Errorf("%s: a host is %.0f%% off its share, or %.2f times its bytes were copied", f.name, 100*deviation, worst)
		}
	}
}

// Splitting the only group moves no shard twice, and no replica after its shards.
func TestGrowthFromOneGroup(t *testing.T) {
	for _, f := range fleets[:2] {
		for _, hosts := range []int{4, 5, 6, 9, 15} {
			m := newModel(t, f.shards, f.replicas)
			for range f.replicas {
				f.add(m)
			}
			m.settle()
			m.fill()
			data := m.bytes(layout.FirstGID)
			for range hosts - f.replicas {
				f.add(m)
			}
			announced := BytesLeft(m.input())
			m.settle()
			moved := data - m.bytes(layout.FirstGID)
			if left := BytesLeft(m.input()); max(announced-moved, moved-announced) > moved/50 || left != 0 {
				t.Errorf("%s were announced, %s moved, and %s are left", size(announced), size(moved), size(left))
			}
			t.Logf("%s, %d hosts: %.2f times the data was copied", f.name, hosts, float64(m.copied)/float64(data))
			if m.copied != moved*int64(f.replicas) || m.deviation() > 0.15 {
				t.Errorf("%s left the group and %s were copied; a host is %.2f off", size(moved), size(m.copied), m.deviation())
			}
		}
	}
}

// Fifty hosts in three zones have groups whose ideal size is less than one of 256 shards.
func TestGroupsThatJoinLateGetShards(t *testing.T) {
	for _, early := range []int{11, 35, 47} {
		m := newModel(t, 256, 3)
		for i := range 50 {
			m.add(fmt.Sprint("n", i), fmt.Sprint("z", i%3), 1)
		}
		for len(m.in.Config.Groups) == 0 {
			m.tick(1000)
		}
		gids := m.in.Config.GIDs()
		m.in.Config.Owners = placement.Rebalance(make([]shard.GID, 256), gids[:early])
		m.settle()
		for _, gid := range gids {
			if !slices.Contains(m.in.Config.Owners, gid) {
				t.Errorf("group %d stays empty if %d groups join before it", gid, early)
			}
		}
	}
}

func TestShares(t *testing.T) {
	for _, c := range []struct {
		zones         string
		weights, want []float64
	}{
		{"abcd", []float64{1, 1, 1, 1}, []float64{0.75, 0.75, 0.75, 0.75}},
		{"abcd", []float64{1, 1, 2, 9}, []float64{0.5, 0.5, 1, 1}},
		{"aabc", []float64{1, 3, 1, 1}, []float64{0.25, 0.75, 1, 1}},
		{"aaaab", []float64{1, 1, 1, 1, 1}, []float64{0.5, 0.5, 0.5, 0.5, 1}},
	} {
		var hosts []*host
		for i, weight := range c.weights {
			hosts = append(hosts, &host{Host: Host{Name: fmt.Sprint(i), Host: layout.Host{Zone: c.zones[i : i+1], Weight: weight}}})
		}
		got := shares(hosts, 3, lowestLimits(hosts, 3), whole)
		for i, h := range hosts {
			if compare(got[h], c.want[i]) != 0 {
				t.Errorf("%+v: host %d gets %g", c, i, got[h])
			}
		}
	}
}

// BenchmarkGrow measures the planner's results, not its speed, from the fewest hosts to 50.
func BenchmarkGrow(b *testing.B) {
	for _, f := range fleets {
		b.Run(f.name, func(b *testing.B) {
			var deviation, worst, mean float64
			for b.Loop() {
				deviation, worst, mean = f.grow(b, 50)
			}
			b.ReportMetric(100*deviation, "worst-%-off-share")
			b.ReportMetric(worst, "worst-copied/held")
			b.ReportMetric(mean, "mean-copied/held")
		})
	}
}

// BenchmarkShrink drains 50 hosts one by one.
func BenchmarkShrink(b *testing.B) {
	for _, f := range filter(fleets, func(f fleet) bool { return f.step == 1 }) {
		b.Run(f.name, func(b *testing.B) {
			deviation := 0.0
			for b.Loop() {
				m := f.start(b, 50)
				for n := 49; n >= f.replicas; n-- {
					_, d, err := Drain(m.input(), fmt.Sprintf("h%02d", n))
					if err != nil {
						b.Fatal(err)
					}
					m.decide(d)
					m.settle()
					deviation = max(deviation, m.deviation())
				}
			}
			b.ReportMetric(100*deviation, "worst-%-off-share")
		})
	}
}

// BenchmarkRandom forms and grows clusters of up to 11 hosts with any zones and weights.
func BenchmarkRandom(b *testing.B) {
	deviation := 0.0
	for b.Loop() {
		for seed := range uint64(250) {
			rng := rand.New(rand.NewPCG(seed, 1))
			m, zones := newModel(b, []int{64, 256}[rng.IntN(2)], 3), []int{0, 0, 2, 3, 4}[rng.IntN(5)]
			weights := [][]float64{{1}, {1, 2}, {1, 1, 1, 3}, {1, 2, 4}, {0.5, 1, 1.5}}[rng.IntN(5)]
			for _, added := range []int{3 + rng.IntN(5), 1 + rng.IntN(4)} {
				for range added {
					h := m.add(fmt.Sprintf("h%02d", len(m.hosts)), "", weights[rng.IntN(len(weights))])
					if zones > 0 {
						h.Zone = fmt.Sprint("z", rng.IntN(zones))
					}
				}
				m.settle()
				m.fill()
				deviation = max(deviation, m.deviation())
			}
		}
	}
	b.ReportMetric(100*deviation, "worst-%-off-share")
}

// BenchmarkNext is what the ctrler's leader spends each second on 50 hosts at rest.
func BenchmarkNext(b *testing.B) {
	in := fleets[1].start(b, 50).input()
	for b.Loop() {
		Next(in)
	}
}

// BenchmarkBytesLeft is what a status spends on its forecast while a cluster grows to 50 hosts.
func BenchmarkBytesLeft(b *testing.B) {
	for _, f := range []fleet{fleets[1], fleets[len(fleets)-1]} {
		for _, hosts := range []int{3, 25, 49} {
			b.Run(fmt.Sprint(f.name, "/from-", hosts), func(b *testing.B) {
				m := f.start(b, hosts)
				for range 50 - hosts {
					f.add(m)
				}
				in := m.input()
				for b.Loop() {
					BytesLeft(in)
				}
			})
		}
	}
}

func TestStuckStepsDoNotJustWaitTheirTurn(t *testing.T) {
	m := fleets[0].start(t, 3)
	m.stalled = fleets[0].add(m)
	if plan := Next(m.input()); plan.Stuck != 0 || len(plan.Steps) == 0 {
		t.Errorf("%d stuck among %v", plan.Stuck, plan.Steps)
	}
	m.in.Removed["id-h00"] = true
	m.tick(1000)
	if plan := Next(m.input()); plan.Stuck == 0 {
		t.Errorf("none stuck among %v", plan.Steps)
	}
}

// If this fails, the bytes left drop to nothing whenever a batch waits for donors to reclaim space.
func TestForecastOnTightDisks(t *testing.T) {
	m := newModel(t, 64, 3)
	for range 3 {
		fleets[0].add(m)
	}
	m.settle()
	m.fill()
	fleets[0].add(m)
	m.tick(60_000)
	m.tick(1000)
	want := BytesLeft(m.input())
	m.hosts["h00"].Free = 1 << 30
	if got := BytesLeft(m.input()); got != want || want == 0 {
		t.Errorf("%s are left, and %s with more room", size(got), size(want))
	}
}
