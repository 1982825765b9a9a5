//go:build apps

package apps

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"shardkv/internal/tooling/harness"
)

// ledger collects the lines in which producers and workers report: "ready" once, then
// "queued ID", "failed ID" (to enqueue), "ran ID" or "error TEXT". They bypass the server under test.
type ledger struct {
	mu     sync.Mutex
	queued map[string]bool
	ran    map[string]bool
	totals totals
	errors []string
	ended  atomic.Bool // one of the programs has exited
}

type totals struct {
	ready    int // programs
	queued   int
	failed   int
	ran      int // distinct jobs
	repeated int // runs after a job's first
	missing  int // queued and not run
}

func newLedger() *ledger { return &ledger{queued: map[string]bool{}, ran: map[string]bool{}} }

// record returns whether the line was a report. A job may run before it is reported as queued.
func (l *ledger) record(line string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch event, id, _ := strings.Cut(line, " "); {
	case line == "ready":
		l.totals.ready++
	case event == "error":
		l.errors = append(l.errors, id)
		return false // It also belongs in the program's output.
	case event == "failed":
		l.totals.failed++
	case event == "queued":
		l.queued[id] = true
		l.totals.queued++
		if !l.ran[id] {
			l.totals.missing++
		}
	case event == "ran" && l.ran[id]:
		l.totals.repeated++
	case event == "ran":
		l.ran[id] = true
		l.totals.ran++
		if l.queued[id] {
			l.totals.missing--
		}
	default:
		return false
	}
	return true
}

// await returns the first totals that satisfy ok. It fails if a program has exited.
func (l *ledger) await(t testing.TB, what string, ok func(totals) bool) (seen totals) {
	t.Helper()
	must(t, harness.Await(bound, func(context.Context) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if seen = l.totals; !ok(seen) && !l.ended.Load() {
			return fmt.Errorf("%s: %+v", what, seen)
		}
		return nil
	}))
	if l.ended.Load() {
		t.Fatalf("%s: a worker or producer has exited: %+v", what, seen)
	}
	return seen
}

func TestLedger(t *testing.T) {
	l := newLedger()
	for line := range strings.SplitSeq("ready,queued 1,ran 1,ran 1,ran 2,queued 2,queued 3,failed 4,ran 4,other", ",") {
		l.record(line)
	}
	if want := (totals{ready: 1, queued: 3, failed: 1, ran: 3, repeated: 1, missing: 1}); l.totals != want {
		t.Errorf("got %+v, want %+v", l.totals, want)
	}
}
