package supervisor

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/ctrler"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/shard"
	"shardkv/node/config"
	"shardkv/node/local/datadir"
)

// cluster plays the ctrler and the leaders for a node with automatic roles. No group
// is ever created, so the node's replicas are directories and offers.
type cluster struct {
	t    *testing.T
	dir  *datadir.Dir
	s    *Supervisor
	stop func()

	mu       sync.Mutex
	assigned []shard.GID // nil: the ctrler has not been heard
	answer   func(closed bool) layout.Disposal
}

func (c *cluster) Assigned() ([]shard.GID, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.assigned, c.assigned != nil
}

func (c *cluster) Dispose(_ context.Context, _ shard.GID, _ datadir.ReplicaID, closed bool) layout.Disposal {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.answer(closed)
}

func (c *cluster) set(assigned []shard.GID, answer func(closed bool) layout.Disposal) {
	c.mu.Lock()
	c.assigned, c.answer = assigned, answer
	c.mu.Unlock()
	settle()
}

func needed(bool) layout.Disposal { return layout.Keep }

func notNeeded(closed bool) layout.Disposal {
	if closed {
		return layout.Delete
	}
	return layout.Close
}

func newCluster(t *testing.T) *cluster {
	dir, err := datadir.Open(config.Config{Name: "a", DataDir: t.TempDir()})
	must(t, err)
	c := &cluster{t: t, dir: dir}
	c.start()
	t.Cleanup(func() { c.stop(); dir.Close() })
	return c
}

func (c *cluster) start() {
	world := &rig{}
	s, err := New(Config{
		Name: "a", Roles: config.Roles{Auto: true}, Dir: c.dir, Disk: world, Log: slog.New(slog.DiscardHandler),
		OpenCtrler: func(context.Context, *datadir.Replica) (*ctrler.Replica, error) { return nil, errors.ErrUnsupported },
	})
	must(c.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { s.Run(ctx, world, c); close(done) }()
	c.s, c.stop = s, func() { cancel(); <-done }
	settle()
}

func (c *cluster) want(offered, onDisk []shard.GID) {
	c.t.Helper()
	var offers []shard.GID
	for _, o := range c.s.Offers() {
		offers = append(offers, o.GID)
	}
	dirs, err := c.dir.Replicas()
	if !slices.Equal(offers, offered) || !slices.Equal(dirs, onDisk) {
		c.t.Fatalf("offers %v, directories %v, %v; want %v and %v", offers, dirs, err, offered, onDisk)
	}
}

func TestAssignedReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, both, one := newCluster(t), []shard.GID{7, 8}, []shard.GID{8}
		c.want(nil, []shard.GID{0}) // It stands by to form a cluster.
		must(t, c.dir.SetCluster(datadir.Cluster{ID: "k"}))
		c.set(both, needed)
		c.want(both, both)
		first := c.s.ReplicaID(7).ServerID

		c.stop()
		c.set(nil, notNeeded)
		c.start()
		c.want(both, both) // A restart does not ask the ctrler.

		c.set(one, needed)
		c.want(both, both) // That it is not assigned does not suffice.

		var closedAt time.Time
		c.set(one, func(closed bool) layout.Disposal { // It is readmitted while it closes.
			if closed && (time.Since(closedAt) < withdrawFor || !slices.Equal(c.s.Withdrawn(), []shard.GID{7})) {
				t.Errorf("asked again after %v, with %v withdrawn", time.Since(closedAt), c.s.Withdrawn())
			}
			if !closedAt.IsZero() {
				return layout.Keep
			}
			closedAt = time.Now()
			return layout.Close
		})
		c.want(both, both)
		if id := c.s.ReplicaID(7).ServerID; id != first {
			t.Fatalf("reopened as %s, was %s", id, first)
		}

		c.set(one, notNeeded)
		c.want(one, one)
		c.set(both, notNeeded)
		c.want(both, both)
		if c.s.ReplicaID(7).ServerID == first {
			t.Fatal("a server id has outlived its directory")
		}
	})
}

func TestUnknownFormatIsNeverDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, held := newCluster(t), []shard.GID{7}
		must(t, c.dir.SetCluster(datadir.Cluster{ID: "k"}))
		c.set(held, needed)
		c.stop()
		const head = `{"version": 99`
		text := fmt.Appendf(nil, "%s,\n  \"checksum\": \"%08x\"\n}\n", head, crc32.Checksum([]byte(head), crc32.MakeTable(crc32.Castagnoli)))
		must(t, os.WriteFile(c.dir.Path("groups", "7", "replica.json"), text, 0o644))
		c.set([]shard.GID{}, notNeeded)
		c.start()
		c.want(held, held)
	})
}
