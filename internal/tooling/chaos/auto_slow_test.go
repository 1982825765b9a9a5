//go:build chaos

package chaos

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

const (
	handOverBound = 30 * time.Second
	// slowHold exceeds the time after which a group's lead returns to the Sentinel master.
	slowHold = 30 * time.Second
)

// A leader whose syncs take 200 ms longer hands over, and does not lead while that lasts.
func TestAutoDiskSlowLeader(t *testing.T) {
	d := newAutoDisks(t, 3, 3, 0)
	slow := d.cluster.Node(d.awaitEven("led").Groups[0].Leader)
	named := func(s api.Status) bool {
		return strings.Contains(fmt.Sprint(s.Warnings), "the disk of "+slow.Name+" is slow")
	}
	detach, err := trace(&member{Node: slow}, "delay_enter=200000")
	must(t, err)
	detach = sync.OnceValue(detach)
	defer detach()

	must(t, harness.Await(handOverBound, func(ctx context.Context) error {
		s, err := d.status(ctx)
		if err != nil {
			return err
		}
		if leader := s.Groups[0].Leader; leader == "" || leader == slow.Name || !named(s) {
			return fmt.Errorf("%s is slow; %q leads, and the warnings are %q", slow.Name, leader, s.Warnings)
		}
		return nil
	}))
	d.note("%s has handed over", slow.Name)

	for start := time.Now(); time.Since(start) < slowHold; wait(t.Context(), 250*time.Millisecond) {
		s, err := d.status(t.Context())
		must(t, err)
		if s.Groups[0].Leader == slow.Name {
			t.Fatalf("%s leads again, though it is slow", slow.Name)
		}
	}

	must(t, detach())
	d.await("the disk has recovered", func(_ context.Context, s api.Status) bool { return !named(s) })
	d.judge()
}

// With every sync 200 ms slower, the survivors of a leader elect another.
func TestAutoDisksAllSlow(t *testing.T) {
	d := newAutoDisks(t, 3, 3, 0)
	leader := d.cluster.Node(d.awaitEven("led").Groups[0].Leader)
	var survivor *harness.Node
	for _, n := range d.cluster.Nodes {
		detach, err := trace(&member{Node: n}, "delay_enter=200000")
		must(t, err)
		defer detach()
		if n != leader {
			survivor = n
		}
	}
	d.write("slow", 10, 8)
	must(t, leader.Kill())
	d.note("%s is killed", leader.Name)
	c := &harness.Client{Addr: survivor.Client}
	defer c.Close()
	must(t, harness.Await(fullRecover, func(context.Context) error {
		_, _, err := c.Do("SET", "after", "1")
		return err
	}))
	d.note("a write has succeeded")
}
