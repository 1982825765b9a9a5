package sim

import (
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"shardkv/internal/tooling/testsize"
)

const steps = 1000

// TestSeeds runs the product in many worlds: no oracle may object, and every
// state that matters must have been reached by some. SHARDKV_SIM_SEEDS=100000
// makes it long (and wants -timeout 2h).
func TestSeeds(t *testing.T) {
	failFast := os.Getenv("SHARDKV_SIM_FAILFAST") != ""
	explore(t, testsize.SimSeeds(t, 60, 2000), reachedNames[:], func(seed uint64) testsize.Reached {
		if failFast && t.Failed() {
			return nil
		}
		w := newWorld(seed, sound)
		if verdict := w.run(steps); verdict != "" {
			t.Errorf("seed %d: %s", seed, verdict)
		}
		counts := testsize.Reached{}
		for i, count := range w.reached {
			counts[reachedNames[i]] = count
		}
		return counts
	})
}

// explore runs a world for each seed, and fails unless they have reached every state in want.
func explore(t *testing.T, seeds testsize.Seeds, want []string, run func(seed uint64) testsize.Reached) {
	var mu sync.Mutex
	sum := testsize.Reached{}
	add := func(seed int) {
		counts := run(uint64(seed))
		mu.Lock()
		defer mu.Unlock()
		for state, count := range counts {
			sum[state] += count
		}
	}
	each(seeds.Least, add)
	seed := seeds.Least
	for ; seed < seeds.Most && !sum.All(want) && !t.Failed(); seed++ {
		add(seed)
	}
	t.Logf("%d seeds", seed)
	if !t.Failed() {
		sum.Require(t, want)
	}
}

// each runs do for every seed below n, on all processors.
func each(n int, do func(seed int)) {
	var next atomic.Int64
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for seed := int(next.Add(1)) - 1; seed < n; seed = int(next.Add(1)) - 1 {
				do(seed)
			}
		})
	}
	wg.Wait()
}

// TestSeed prints the trace of one world: go test -run TestSeed$ -v with
// SHARDKV_SIM_SEED.
func TestSeed(t *testing.T) {
	text := os.Getenv("SHARDKV_SIM_SEED")
	if text == "" {
		text = "1"
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(seed, sound)
	w.log = []string{}
	if verdict := w.run(steps); verdict != "" {
		t.Errorf("%s\n%s", strings.Join(w.log, "\n"), verdict)
	}
}

// A world is a function of its seed: a violation can be played again.
func TestSameSeedSameWorld(t *testing.T) {
	for seed := range testsize.Pick[uint64](3, 10) {
		var logs [2]string
		for i := range logs {
			w := newWorld(seed, sound)
			w.log = []string{}
			w.run(steps)
			logs[i] = strings.Join(w.log, "\n")
		}
		if logs[0] != logs[1] || logs[0] == "" {
			t.Errorf("seed %d: two runs differ", seed)
		}
	}
}

// TestMutants breaks each rule in turn and fails unless some seed, or the trace
// that was written for it, notices. The long form also counts the seeds that catch
// it, and SHARDKV_SIM_SEEDS says more about the rare ones.
func TestMutants(t *testing.T) {
	counted := max(testsize.Pick(0, usualSeeds), testsize.SimSeeds(t, 0, 0).Least/50)
	for _, m := range mutants {
		if counted == 0 && traced(m) {
			continue
		}
		var caught, tried atomic.Int64
		var first atomic.Pointer[string]
		try := func(seed int) {
			tried.Add(1)
			if verdict := newWorld(uint64(seed), m.flaw).run(steps); verdict != "" {
				caught.Add(1)
				first.CompareAndSwap(nil, &verdict)
			}
		}
		each(counted, try)
		for seed := counted; seed < max(m.seeds, usualSeeds) && caught.Load() == 0; seed++ {
			try(seed)
		}
		how := "survives"
		switch {
		case caught.Load() > 0:
			how = *first.Load()
		case traced(m):
			how = "caught by its trace only"
		default:
			t.Errorf("survives: %s", m.name)
		}
		t.Logf("%3d of %3d seeds  %-40s %.70s", caught.Load(), tried.Load(), m.name, how)
	}
}

// traced says whether TestScripts holds the mutant to account.
func traced(m mutant) bool {
	return slices.ContainsFunc(scripts, func(s scripted) bool { return s.flaw == m.flaw })
}
