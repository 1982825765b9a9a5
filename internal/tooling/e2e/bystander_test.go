//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
)

// separateGroups has three groups on a node each, and two gateways. Those in trouble use only the
// first gateway, so the second shows what the same clients get at the same time without them.
type separateGroups struct {
	*harness.Cluster
	t             *testing.T
	shared, quiet *redis.Client
	tags          [4]string // by group
}

func startSeparateGroups(t *testing.T) *separateGroups {
	skipIfShort(t)
	c := startShape(t, 16, 1, 3,
		harness.Spec{Name: "one", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "two", Groups: []int{2}},
		harness.Spec{Name: "three", Groups: []int{3}}, harness.Spec{Name: "shared"}, harness.Spec{Name: "quiet"})
	g := &separateGroups{Cluster: c, t: t, shared: dialPatiently(t, c.Node("shared")), quiet: dialPatiently(t, c.Node("quiet"))}
	for gid := uint32(1); gid <= 3; gid++ {
		g.tags[gid] = "{" + keyOfGroup(t, c.Nodes[0], gid) + "}"
	}
	return g
}

func (g *separateGroups) key(gid int, name string, client int) string {
	return fmt.Sprint(g.tags[gid], name, client)
}

type repeated struct{ done, failed atomic.Int64 }

// repeat has clients run an operation until the test ends.
func (g *separateGroups) repeat(clients int, pause time.Duration, operation func(ctx context.Context, client int) error) *repeated {
	r := new(repeated)
	var wg sync.WaitGroup
	g.t.Cleanup(wg.Wait)
	for i := range clients {
		wg.Go(func() {
			ctx := g.t.Context()
			wake.Sleep(ctx, pause*time.Duration(i)/time.Duration(clients))
			for ctx.Err() == nil {
				if operation(ctx, i) == nil {
					r.done.Add(1)
				} else {
					r.failed.Add(1)
				}
				wake.Sleep(ctx, pause)
			}
		})
	}
	return r
}

// enqueue returns a MULTI with a counter in one group and a list in another.
func (g *separateGroups) enqueue(via *redis.Client, name string, counter, list int) func(context.Context, int) error {
	return func(ctx context.Context, client int) error {
		multi := via.TxPipeline()
		multi.Incr(ctx, g.key(counter, name, client))
		multi.LPush(ctx, g.key(list, name, client), "job")
		_, err := multi.Exec(ctx)
		return err
	}
}

func wantShareOfRate(t *testing.T, least float64, bystanders, others *repeated) {
	share := float64(bystanders.done.Load()) / float64(max(others.done.Load(), 1))
	t.Logf("the bystanders have %.2f of %d operations", share, others.done.Load())
	if share < least || bystanders.failed.Load() > 0 {
		t.Errorf("want %.2f, and no errors instead of %d", least, bystanders.failed.Load())
	}
}

func TestBystandersOfAStallingGroup(t *testing.T) {
	g := startSeparateGroups(t)
	g.repeat(20, 0, g.enqueue(g.shared, "troubled", 3, 1))
	bystanders := g.repeat(20, 0, g.enqueue(g.shared, "bystander", 2, 1))
	others := g.repeat(20, 0, g.enqueue(g.quiet, "other", 2, 1))
	for range 15 {
		<-time.After(30 * time.Millisecond)
		must(t, g.Node("three").Pause())
		<-time.After(300 * time.Millisecond)
		must(t, g.Node("three").Resume())
	}
	wantShareOfRate(t, 0.5, bystanders, others)
}

func TestBystandersOfAFrozenHome(t *testing.T) {
	g := startSeparateGroups(t)
	const clients = 20
	var underWay [clients]atomic.Bool
	enqueue := g.enqueue(g.shared, "counter", 1, 2)
	g.repeat(clients, 150*time.Millisecond, func(ctx context.Context, client int) error {
		underWay[client].Store(true)
		defer underWay[client].Store(false)
		return enqueue(ctx, client)
	})
	<-time.After(time.Second)
	must(t, g.Node("two").Pause())
	defer func() { must(t, g.Node("two").Resume()) }()
	<-time.After(70 * time.Millisecond) // The home's last answers arrive, and count as fresh for a moment.
	var later []int
	for client := range clients {
		if !underWay[client].Load() {
			later = append(later, client)
		}
	}
	t.Logf("%d clients begin after the freeze", len(later))
	<-time.After(time.Second)
	for _, client := range later {
		must(t, g.quiet.Incr(t.Context(), g.key(1, "counter", client)).Err())
	}
}

func TestBystandersOfAFullCache(t *testing.T) {
	g := startSeparateGroups(t)
	mset := func(via *redis.Client, value string) func(context.Context, int) error {
		return func(ctx context.Context, client int) error {
			name := rand.Text()
			return via.MSet(ctx, g.key(1, name, client), value, g.key(2, name, client), value, g.key(3, name, client), value).Err()
		}
	}
	cache := setCache(t, g.Node("shared"), 1, 1<<20)
	g.repeat(200, 0, mset(cache.Client, strings.Repeat("x", 4000)))
	<-time.After(time.Second)
	bystanders := g.repeat(1, 0, mset(g.shared, "x"))
	others := g.repeat(1, 0, mset(g.quiet, "x"))
	<-time.After(4 * time.Second)
	wantShareOfRate(t, 1.0/3, bystanders, others)
}
