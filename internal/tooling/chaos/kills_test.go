//go:build chaos

package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

const (
	killClients     = 8
	checkpointBound = 40 * time.Second // for one to come by under load; at the latest 30 s after the last
	checkpointPoll  = time.Millisecond
	afterCheckpoint = 10 * time.Millisecond // within this the log is cut
	killsCompared   = 50                    // rounds after which the replicas are compared under load
	killDelay       = 400 * time.Millisecond
)

// TestKills kills nodes under load and starts them at once: one in every other
// round right when a checkpoint is made and the log about to be cut, at any
// moment in the others, and all of them in every fifth. The test build makes
// checkpoints often and keeps a short log. No replica may take what a kill leaves
// for damage, and all are equal.
func TestKills(t *testing.T) {
	t.Parallel()
	seed := firstSeed(t)
	bin, err := harness.FailpointBinary()
	must(t, err)
	s := newSmall(t, bin, harness.Three(1))
	rnd := rand.New(rand.NewPCG(seed, 7))
	s.work("", killClients, seed, s.members...)
	s.heavyWrites()
	start, killed := time.Now(), 0
	for round := range rounds(t, 10, 1000) {
		victims := []*member{s.members[rnd.IntN(len(s.members))]}
		if round%5 == 4 {
			victims = s.members
		}
		if round%2 == 0 {
			must(t, s.checkpoint(victims[0]))
			wait(t.Context(), time.Duration(rnd.Int64N(int64(afterCheckpoint))))
		} else {
			wait(t.Context(), time.Duration(rnd.Int64N(int64(killDelay))))
		}
		for _, m := range victims {
			must(t, m.down())
		}
		killed += len(victims)
		for _, m := range victims {
			must(t, m.up())
		}
		if err := harness.Await(votersBound, s.whole); err != nil {
			t.Fatalf("round %d, %s killed: %v", round, names(victims), err)
		}
		if round%killsCompared == killsCompared-1 {
			must(t, harness.Await(votersBound, s.equal))
		}
	}
	s.note("%d processes killed in %v", killed, time.Since(start).Round(time.Millisecond))
	s.verdict()
	if anew := s.anew(); anew != "" {
		t.Errorf("replicas were made anew, though no disk was touched:%s", anew)
	}
}

// checkpoint waits until the node's replica of group 1 has written down how far
// its log may be cut.
func (s *small) checkpoint(m *member) error {
	path := filepath.Join(m.Dir, "groups", "1", "raft", "floor")
	read := func() string {
		b, err := os.ReadFile(path)
		if err != nil {
			return ""
		}
		return string(b)
	}
	before, bound := read(), time.Now().Add(checkpointBound)
	for read() == before {
		if time.Now().After(bound) {
			return fmt.Errorf("%s made no checkpoint within %v", m.Name, checkpointBound)
		}
		wait(s.t.Context(), checkpointPoll)
	}
	return nil
}

// heavyWrites writes large values to few keys until the test ends, so that the
// stores flush and compact.
func (s *small) heavyWrites() {
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	for i := range 2 {
		wg.Go(func() {
			conn := &harness.Client{Addr: s.members[i].view().Client}
			defer conn.Close()
			for n := 0; wait(ctx, 5*time.Millisecond); n++ {
				_, _, _ = conn.Do("SET", fmt.Sprint("heavy.", i, ".", n%8), strings.Repeat(fmt.Sprintf("%08d", n), 4<<10))
			}
		})
	}
	s.t.Cleanup(func() {
		cancel()
		wg.Wait()
	})
}
