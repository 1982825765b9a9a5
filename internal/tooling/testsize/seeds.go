package testsize

import (
	"iter"
	"os"
	"strconv"
	"strings"
	"testing"
)

// Seeds says how many seeds a simulator runs, counting from 0.
type Seeds struct {
	Least int // always run
	Most  int // run for as long as some state has not been reached
}

// SimSeeds returns the seeds of the form that runs, or as many as SHARDKV_SIM_SEEDS says.
// That is a number, or a multiple of the long form such as "5x", since some worlds take a hundred times as long as others.
// The short form goes on into the seeds of the long one until it has reached every state,
// so it needs no list of lucky seeds, which any change to a protocol would outdate.
func SimSeeds(t testing.TB, short, long int) Seeds {
	t.Helper()
	text := os.Getenv("SHARDKV_SIM_SEEDS")
	if text == "" {
		return Seeds{Least: Pick(short, long), Most: long}
	}
	digits, isMultiple := strings.CutSuffix(text, "x")
	n, err := strconv.Atoi(digits)
	if err != nil {
		t.Fatalf("SHARDKV_SIM_SEEDS: %v", err)
	}
	if isMultiple {
		n *= long
	}
	return Seeds{Least: n, Most: n}
}

// Until yields the seeds. After the least number it stops once done returns true.
func (s Seeds) Until(done func() bool) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for seed := range s.Most {
			if seed >= s.Least && done() {
				return
			}
			if !yield(uint64(seed)) {
				return
			}
		}
	}
}

// Reached counts how often a simulator's worlds have been in each state.
type Reached map[string]int

// All reports whether each of the states has been reached.
func (r Reached) All(states []string) bool {
	for _, state := range states {
		if r[state] == 0 {
			return false
		}
	}
	return true
}

// Require logs the counts, and fails the test for each state that was never reached.
func (r Reached) Require(t testing.TB, states []string) {
	t.Helper()
	for _, state := range states {
		t.Logf("%7d %s", r[state], state)
		if r[state] == 0 {
			t.Errorf("never reached: %s", state)
		}
	}
}
