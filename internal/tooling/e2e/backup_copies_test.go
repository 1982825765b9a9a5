//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/backup/archive"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/pointtest"
	"shardkv/internal/tooling/pointtest/largekeys"
	"shardkv/internal/tooling/testsize"
)

// The patches that were saved during a full copy must fit the keys in that copy too.
func TestPointsDuringAFullCopyEqualTheirCuts(t *testing.T) {
	t.Parallel()
	n, dir, rnd := emptyNode(t, 8, 1, 2), t.TempDir(), rand.New(rand.NewPCG(7, 8))
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	var copied atomic.Uint64 // the cut whose whole pages wait for proceed
	proceed := make(chan struct{})
	points, err := pointtest.Open(t.Context(), dir, func(ctx context.Context, path string, in, out any) error {
		if req, ok := in.(backup.PageRequest); ok && req.ID == copied.Load() {
			select {
			case <-proceed:
			case <-ctx.Done():
			}
		}
		return n.Post(ctx, path, in, out)
	})
	must(t, err)
	defer points.Close()
	save := func() archive.Point {
		var cmds [][]string
		for range 12 {
			for _, line := range largekeys.Next(rnd) {
				cmds = append(cmds, strings.Split(line, " "))
			}
		}
		conn.Pipeline(cmds...) // Some are refused.
		p, err := points.Save(t.Context(), false)
		must(t, err)
		must(t, points.Check(t.Context(), p))
		return p
	}
	save()
	rounds := testsize.Pick(4, 20)
	for round := range rounds {
		first := save()
		copied.Store(points.Cut().ID)
		proceed = make(chan struct{})
		if !points.StartCopy(t.Context()) {
			t.Fatalf("%+v is not copied", first)
		}
		save()
		switch round % 4 {
		case 1:
			cli(t, n, 0, "group", "leave", "--wait", "2")
		case 2:
			repliesTo(t, n, "FLUSHALL")
		case 3:
			cli(t, n, 0, "group", "join", "--wait", "2")
		}
		last := save()
		close(proceed)
		full, err := points.FinishCopy(t.Context(), time.Minute)
		if err != nil || !full.Full || full.Time != first.Time || full.Keys != first.Keys {
			t.Fatalf("the copy of %+v is %+v: %v", first, full, err)
		}
		must(t, points.Check(t.Context(), last))
	}
	save()
	wantBackup(t, n, 0, fmt.Sprintf("points: %d,", 3*rounds+2), "verify", dir)
}

func TestFollowGoesOnAfterLastRelease(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	old := harness.Three(1)[0]
	old.Bin = lastRelease(t)
	n, dir := startShape(t, 8, 1, 1, old).Nodes[0], t.TempDir()
	q := fillJobQueue(t, n, "list", 1e6, 1000)
	// follow saves points while the queue changes, until the list meets a condition. It then kills the follower.
	follow := func(bin, keep string, done func([]archive.Point) bool) {
		follower := runFollowerOf(t, bin, n.HTTP, dir, "--keep", keep)
		must(t, harness.Await(time.Minute, func(context.Context) error {
			q.conn.Close()
			must(t, q.add(5))
			start := time.Now()
			var points []archive.Point
			must(t, harness.Await(time.Minute, func(context.Context) error {
				points = listedPoints(t, dir)
				if len(points) == 0 || !points[len(points)-1].Time.After(start) {
					return errors.New("no new point")
				}
				return nil
			}))
			if !done(points) {
				return fmt.Errorf("the points are %v", points)
			}
			return nil
		}))
		_, err := follower.End(syscall.SIGKILL)
		must(t, err)
	}
	prunedUntil := func(at time.Time) func([]archive.Point) bool {
		return func(points []archive.Point) bool { return points[0].Time.After(at) }
	}
	oneChain := func(points []archive.Point) bool {
		return !slices.ContainsFunc(points[1:], func(p archive.Point) bool { return p.Full })
	}

	follow(old.Bin, "1h", oneChain)
	follow(thisRelease, "1h", oneChain)
	restartWith(t, n, "")
	follow(thisRelease, "3s", prunedUntil(time.Now()))
	if out, err := exec.Command(old.Bin, "backup", "verify", dir).CombinedOutput(); err != nil {
		t.Errorf("the last release cannot read the points from before finalize: %s", out)
	}
	cli(t, n, 0, "upgrade", "finalize")
	follow(thisRelease, "3s", prunedUntil(time.Now()))
	wantBackup(t, n, 0, "verified", "verify", dir)
	want := fmt.Sprint(repliesTo(t, n, "LRANGE jobs 0 -1"))
	repliesTo(t, n, "FLUSHALL")
	wantBackup(t, n, 0, "keys: 1,", "restore", dir, "--at", "latest")
	if fmt.Sprint(repliesTo(t, n, "LRANGE jobs 0 -1")) != want {
		t.Error("the restored queue differs")
	}
}
