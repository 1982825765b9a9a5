//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// wantStop runs `node ok-to-stop` at a node, and expects an exit status and a text.
func wantStop(t *testing.T, at *harness.Node, status int, text string, args ...string) {
	t.Helper()
	out, errs, got := at.CLI(restBound, append([]string{"node", "ok-to-stop"}, args...)...)
	if got != status || !strings.Contains(out+errs, text) {
		t.Fatalf("ok-to-stop %v at %s: exit status %d, want %d and %q: %s%s", args, at.Name, got, status, text, out, errs)
	}
}

func awaitStatus(t *testing.T, n *harness.Node, what string, ok func(api.Status) bool) {
	t.Helper()
	must(t, harness.Await(restBound, func(ctx context.Context) error {
		s, err := n.Status(ctx)
		if err == nil && !ok(s) {
			err = fmt.Errorf("waiting for %s: %q, %q, %+v", what, s.Problems, s.Warnings, s.Plan)
		}
		return err
	}))
}

func noPermits(s api.Status) bool {
	return !slices.ContainsFunc(s.Members, func(m api.Member) bool { return m.PermitSeconds > 0 })
}

func TestOKToStop(t *testing.T) {
	t.Parallel()
	c := three(t, 1, 2)
	a, b, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	wantStop(t, a, 1, "there is no node", "nobody")
	l := startLoad(c, 6, "k")

	// Of two nodes that ask together, one gets the permit.
	var statuses [2]int
	var wg sync.WaitGroup
	for i, n := range []*harness.Node{a, b} {
		wg.Go(func() {
			_, _, statuses[i] = n.CLI(restBound, "node", "ok-to-stop", n.Name, "--wait", "--timeout", "3s")
		})
	}
	wg.Wait()
	first, second := a, b
	if statuses == [2]int{3, 0} {
		first, second = b, a
	} else if statuses != [2]int{0, 3} {
		t.Fatalf("the exit statuses are %v", statuses)
	}
	wantStop(t, third, 0, "holds a permit", first.Name, "--wait")
	wantStop(t, third, 3, first.Name+" holds a permit", second.Name)
	if out, _, _ := third.CLI(restBound, "status"); !strings.Contains(out, first.Name+" holds a permit to stop") {
		t.Errorf("status does not show the permit:\n%s", out)
	}

	// The others all ask now, and restart as soon as they may.
	restart := func(n *harness.Node) error {
		_, err := n.Stop()
		return cmp.Or(err, n.Start())
	}
	for _, n := range []*harness.Node{second, third} {
		wg.Go(func() {
			if _, errs, status := n.CLI(restBound, "node", "ok-to-stop", n.Name, "--wait"); status != 0 {
				t.Errorf("%s: exit status %d: %s", n.Name, status, errs)
			} else if err := restart(n); err != nil {
				t.Error(err)
			}
		})
	}
	err := restart(first)
	wg.Wait()
	must(t, err)
	awaitStatus(t, first, "the end of the permits", noPermits)
	l.finish(t)
	for said := range l.said {
		if !closedConnection.MatchString(said) {
			t.Errorf("a writer got %s", said)
		}
	}
	l.verify(t)

	// Nothing holds up a repair.
	must(t, third.Kill())
	wantStop(t, a, 3, third.Name, a.Name)
	wantStop(t, a, 0, "may stop", third.Name, "--wait")
	must(t, b.Kill())
	wantStop(t, a, 0, "reaches no majority of the ctrler", a.Name, "--wait")

	// It would see the same if it were cut off from the other two. For 10 s after its restart, it gives another reason.
	must(t, harness.Await(restBound, func(context.Context) error {
		_, errs, status := a.CLI(restBound, "node", "ok-to-stop", b.Name)
		if status != 3 {
			t.Fatalf("exit status %d: %s", status, errs)
		}
		if !strings.Contains(errs, "ask "+b.Name+" itself") {
			return errors.New(errs)
		}
		return nil
	}))
}

var closedConnection = regexp.MustCompile(`EOF|connection refused|connection reset|broken pipe`)
