//go:build e2e

package e2e

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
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

// jobQueue is the key "jobs" as a list, a stream or a sorted set, with random jobs of one size.
type jobQueue struct {
	conn          *harness.Client
	kind          string
	jobBytes      int
	added, length int
}

func fillJobQueue(t testing.TB, n *harness.Node, kind string, bytes, jobBytes int) *jobQueue {
	q := &jobQueue{conn: &harness.Client{Addr: n.Client}, kind: kind, jobBytes: jobBytes, length: bytes / jobBytes}
	t.Cleanup(q.conn.Close)
	for q.added < q.length {
		must(t, q.add(min(500, q.length-q.added)))
	}
	return q
}

// add appends jobs, and removes the oldest beyond the queue's length.
func (q *jobQueue) add(jobs int) error {
	var cmds [][]string
	job := make([]byte, q.jobBytes)
	for range jobs {
		cryptorand.Read(job)
		q.added++
		cmds = append(cmds, map[string][]string{
			"list":   {"RPUSH", "jobs", string(job)},
			"stream": {"XADD", "jobs", "*", "job", string(job)},
			"zset":   {"ZADD", "jobs", fmt.Sprint(q.added), string(job)},
		}[q.kind])
	}
	if q.added > q.length {
		cmds = append(cmds, map[string][]string{
			"list":   {"LPOP", "jobs", fmt.Sprint(jobs)},
			"stream": {"XTRIM", "jobs", "MAXLEN", fmt.Sprint(q.length)},
			"zset":   {"ZPOPMIN", "jobs", fmt.Sprint(jobs)},
		}[q.kind])
	}
	for _, r := range q.conn.Pipeline(cmds...) {
		if r.Err != nil {
			return r.Err
		}
	}
	return nil
}

func listedPoints(t testing.TB, dir string) []archive.Point {
	storage, err := archive.Open(dir, false)
	must(t, err)
	points, _ := archive.List(t.Context(), archive.Options{Storage: storage, Warn: func(string) {}}) // There may be none yet.
	return points
}

// awaitPoint returns the points that are new once one has been taken after the call.
func awaitPoint(t testing.TB, dir string) (points []archive.Point) {
	t.Helper()
	since, known := time.Now(), len(listedPoints(t, dir))
	must(t, harness.Await(5*time.Minute, func(context.Context) error {
		points = listedPoints(t, dir)
		if len(points) <= known || !points[len(points)-1].Time.After(since) {
			return errors.New("no new point")
		}
		return nil
	}))
	return points[known:]
}

// filesOfPoints returns the contents of the files that match a pattern, by name.
func filesOfPoints(t *testing.T, pattern string) (files [][]byte, bytes int) {
	paths, err := filepath.Glob(pattern)
	must(t, err)
	for _, path := range paths {
		data, err := os.ReadFile(path)
		must(t, err)
		files = append(files, data)
		bytes += len(data)
	}
	return files, bytes
}

func TestPointsCostWhatChanged(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ bytes, points int }{{20e6, 15}, {4e6, 30}} {
		n, dst, dir := emptyNode(t, 256, 1), emptyNode(t, 4, 1), t.TempDir()
		q := fillJobQueue(t, n, "list", c.bytes, 1000)
		points, err := pointtest.Open(t.Context(), dir, n.Post)
		must(t, err)
		t.Cleanup(points.Close)
		full := nextPoint(t, points, 1)
		for range c.points {
			must(t, q.add(100))
			_, err := points.Save(t.Context(), false)
			must(t, err)
		}
		_, stored := filesOfPoints(t, dir+"/*/*")
		increments := stored - int(full.StoredBytes)
		t.Logf("%d increments of %d bytes take %d, and a restore reads %d", c.points, c.bytes, increments, 2*stored)
		if increments > 5<<20 || 2*stored > 10*c.bytes {
			t.Error("that is too much")
		}
		if c.bytes > 3*backup.PageBytes {
			if out, err := disturbBackup(t, dst, backup.PathLoad, func(kill func()) { kill() }, "restore", dir, "--at", "latest"); err == nil {
				t.Fatalf("the restore was not killed: %s", out)
			}
		}
		wantBackup(t, dst, 0, fmt.Sprintf("its chain has %d points", c.points+1), "restore", dir, "--at", "latest", "--match", "*", "--dry-run")
		wantBackup(t, dst, 0, "keys: 1,", "restore", dir, "--at", "latest")
		wantSameReplies(t, n, dst, "LRANGE jobs 0 -1")
		repliesTo(t, n, "DEL jobs")
		wantBackup(t, n, 0, "restored: 1 ", "restore", dir, "--at", "latest", "--match", "jobs")
		wantSameReplies(t, dst, n, "LRANGE jobs 0 -1")
		if out := wantBackup(t, n, 0, "created", "history", dir, "jobs"); strings.Count(out, "changed") != c.points {
			t.Errorf("history:\n%s", out)
		}
	}
}

func TestPatchedPointsEqualTheirCuts(t *testing.T) {
	t.Parallel()
	c := startShape(t, 8, 1, 2, harness.Three(1, 2)[0], harness.Spec{Name: "gateway"})
	n, dir, rnd := c.Node("gateway"), t.TempDir(), rand.New(rand.NewPCG(5, 6))
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	write := func() {
		var cmds [][]string
		for range 12 {
			for _, line := range largekeys.Next(rnd) {
				cmds = append(cmds, strings.Split(line, " "))
			}
		}
		// Only a continuation row of this value differs.
		cmds = append(cmds, []string{"HSET", "long", "f", fmt.Sprint(strings.Repeat("x", 1_100_000), rnd.Int())})
		conn.Pipeline(cmds...) // Some are refused.
	}
	for round := range testsize.Pick(6, 40) {
		points, err := pointtest.Open(t.Context(), dir, n.Post)
		must(t, err)
		for i := range 6 {
			var writer sync.WaitGroup
			write()
			writer.Go(write)
			p, err := points.Save(t.Context(), round%8 == 7 && i == 3)
			writer.Wait()
			must(t, err)
			must(t, points.Check(t.Context(), p))
			if p.Keys == 0 || round > 0 && i == 0 && p.Full {
				t.Fatalf("round %d begins with %+v", round, p)
			}
		}
		points.Close()
		switch round % 6 {
		case 1:
			cli(t, n, 0, "group", "leave", "--wait", "2")
		case 3:
			repliesTo(t, n, "FLUSHALL")
		case 4:
			cli(t, n, 0, "group", "join", "--wait", "2")
		default:
			follower := runFollower(t, n.HTTP, dir, "1h")
			write()
			awaitPoint(t, dir)
			write()
			_, err := follower.End([]syscall.Signal{syscall.SIGKILL, syscall.SIGTERM}[round%2])
			must(t, err)
		}
	}
	wantBackup(t, n, 0, "verified", "verify", dir)
}
