//go:build chaos

package chaos

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/base/durable"
	"shardkv/internal/diskspace"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/pointtest"
)

// startAlone starts a cluster of one node with its files in dir.
func startAlone(t *testing.T, dir string) (*harness.Cluster, *pointtest.Points) {
	c, err := harness.New(dir, harness.Settings{Shards: 256, CtrlerReplicas: 1, GroupReplicas: 1}, threeWith(oneGiB, 1)[0])
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			c.Logs(t.Output(), 20)
		}
		c.Close()
	})
	must(t, c.Start())
	must(t, c.AwaitServing(formBound))
	points, err := pointtest.Open(t.Context(), t.TempDir(), c.Nodes[0].Post)
	must(t, err)
	t.Cleanup(points.Close)
	return c, points
}

// setRandom gives every step-th key of a range a value that does not compress.
func setRandom(t *testing.T, n *harness.Node, from, to, step, size int) {
	t.Helper()
	client := &harness.Client{Addr: n.Client}
	defer client.Close()
	value := make([]byte, size)
	for i := from; i < to; {
		var commands [][]string
		for ; i < to && len(commands) < 2000; i += step {
			rand.Read(value)
			commands = append(commands, []string{"SET", fmt.Sprint("key", i), string(value)})
		}
		for _, result := range client.Pipeline(commands...) {
			must(t, result.Err)
		}
	}
}

func TestPointOfAMillionKeys(t *testing.T) {
	const keys = 1_000_000
	c, points := startAlone(t, t.TempDir())
	setRandom(t, c.Nodes[0], 0, keys, 1, 16)
	full, err := points.Save(t.Context(), false)
	must(t, err)
	setRandom(t, c.Nodes[0], 0, keys, 100, 16)
	next, err := points.Save(t.Context(), false)
	must(t, err)
	share := 100 * float64(next.StoredBytes) / float64(full.StoredBytes)
	t.Logf("1 %% of the keys take %.2f %% of %d bytes", share, full.StoredBytes)
	if share > 3 || next.Keys != keys {
		t.Errorf("the point has %d keys in %d bytes", next.Keys, next.StoredBytes)
	}
	must(t, points.Check(t.Context(), next))
}

// A client renews its pins and reads nothing, while all keys are overwritten many times.
// The node must not keep those versions, and must give up the pins before its disk is short.
func TestStalledPointsCannotFillANode(t *testing.T) {
	const keys, size, batch, rounds = 800, 100 << 10, 20, 16
	dir := t.TempDir()
	must(t, syscall.Mount("points", dir, "tmpfs", 0, "size=3g"))
	t.Cleanup(func() { must(t, syscall.Unmount(dir, 0)) })
	c, points := startAlone(t, dir)
	n := c.Nodes[0]
	ctx, cancel := context.WithCancel(t.Context())
	limit, watched := promisedMemory(t, n), make(chan struct{})
	go func() {
		defer close(watched)
		capMemory(ctx, t, n, limit)
	}()
	defer func() {
		cancel()
		<-watched
	}()
	overwrite := func() {
		for i := 0; i < keys && wait(ctx, 50*time.Millisecond); i += batch {
			setRandom(t, n, i, i+batch, 1, size)
		}
	}
	overwrite()
	_, err := points.Save(ctx, false)
	must(t, err)
	for range rounds {
		overwrite()
	}
	dropped := func() bool { return strings.Contains(n.LogTail(100), "its disk space is needed") }
	if dropped() {
		t.Error("the pin was dropped although the disk has room")
	}

	// The log and the tables that await compaction take some hundred MB without any pin.
	must(t, harness.Await(formBound, func(context.Context) error {
		if used := usedBytes(t, dir); used > rounds*keys*size/2 {
			return fmt.Errorf("the node keeps %d MiB", used>>20)
		}
		return nil
	}))
	t.Logf("%d MiB are used after %d MiB were overwritten", usedBytes(t, dir)>>20, rounds*keys*size>>20)

	must(t, harness.Await(formBound, func(context.Context) error {
		nearlyShort := usedBytes(t, dir) + diskspace.Reserve + keys*size/4
		must(t, syscall.Mount("points", dir, "tmpfs", syscall.MS_REMOUNT, fmt.Sprint("size=", nearlyShort)))
		if !dropped() {
			return errors.New("the pin stays on a disk that is nearly short")
		}
		return nil
	}))
	next, err := points.Save(ctx, false)
	must(t, err)
	if !next.Full || next.Keys != keys {
		t.Errorf("the next point is %+v", next)
	}
}

func usedBytes(t *testing.T, dir string) int64 {
	free, total, err := durable.Space(dir)
	must(t, err)
	return total - free
}
