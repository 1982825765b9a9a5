//go:build s3

package archive

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"shardkv/internal/tooling/harness"
)

const standbyPlace = "s3://backups/shop"

// s3Site is a node whose `backup follow` uses standbyPlace.
type s3Site struct {
	*harness.Node
	t        *testing.T
	conn     *harness.Client
	log      string
	follower *harness.Process
}

func startS3Site(t *testing.T) *s3Site {
	n, conn := startNode(t, 4)
	s := &s3Site{Node: n, t: t, conn: conn, log: filepath.Join(t.TempDir(), "follow.log")}
	t.Cleanup(func() {
		if text, _ := os.ReadFile(s.log); t.Failed() {
			t.Logf("follow:\n%s", text)
		}
	})
	return s
}

func (s *s3Site) follow(keep string) {
	p, err := harness.Run(s.log, nil, "--addr", s.HTTP, "backup", "follow", standbyPlace, "--every", "1s", "--keep", keep)
	must(s.t, err)
	s.t.Cleanup(func() { _, _ = p.End(syscall.SIGKILL) }) // It may have ended.
	s.follower = p
}

func (s *s3Site) run(line string, status int, text string) {
	s.t.Helper()
	start := time.Now()
	if out, errs, got := s.CLI(2*time.Minute, strings.Fields(line)...); got != status || !strings.Contains(out+errs, text) {
		s.t.Fatalf("%s: exit status %d, want %d and %q\n%s%s", line, got, status, text, out, errs)
	}
	s.t.Logf("%s took %v", line, time.Since(start).Round(time.Millisecond))
}

func (s *s3Site) want(reply any, args ...string) {
	s.t.Helper()
	if got, _, err := s.conn.Retry(time.Minute, args...); got != reply {
		s.t.Fatalf("%.40q: %.40v (%v), want %.40v", args, got, err, reply)
	}
}

func (s *s3Site) awaitStatus(text string) {
	s.t.Helper()
	must(s.t, harness.Await(2*time.Minute, func(context.Context) error {
		if out, errs, _ := s.CLI(time.Minute, "status"); !strings.Contains(out, text) {
			return fmt.Errorf("status: %s%s", out, errs)
		}
		return nil
	}))
}

// awaitPoint waits until a standby has a point that was taken after the call.
func (s *s3Site) awaitPoint() {
	s.t.Helper()
	now := time.Now()
	must(s.t, harness.Await(2*time.Minute, func(ctx context.Context) error {
		status, err := s.Status(ctx)
		if err != nil || status.Standby == nil {
			return fmt.Errorf("no standby: %v", err)
		}
		if point, _ := time.Parse(time.RFC3339, status.Standby.Point); !point.After(now) {
			return fmt.Errorf("the standby is at %+v", status.Standby)
		}
		return nil
	}))
}

func TestStandbyWithS3(t *testing.T) {
	startS3(t)
	east := startS3Site(t)
	west := startS3Site(t)
	storage, err := Open(standbyPlace, false)
	must(t, err)
	must(t, harness.Await(time.Minute, func(context.Context) error {
		return storage.(*bucket).client.MakeBucket(t.Context(), "backups", minio.MakeBucketOptions{})
	}))
	value := make([]byte, 1_000_000)
	rand.Read(value)
	for i := range 12 {
		east.want(int64(i+1), "RPUSH", "list", string(value))
	}
	west.run("standby demote", 0, "is a standby")
	west.follow("1h")
	east.follow("20s")
	west.awaitPoint()
	awaitCopyAndPruning(t, storage)
	west.awaitPoint()
	west.run("standby check "+standbyPlace, 0, "equals the point")

	switchOver := func(from, to *s3Site, count int64) {
		from.want(count, "INCR", "count")
		from.want(string(value), "LPOP", "list")
		to.run("standby promote "+standbyPlace, 1, "--force")
		from.run("standby demote", 0, "is a standby at")
		to.run("standby promote "+standbyPlace, 0, "with all writes")
		to.want(fmt.Sprint(count), "GET", "count")
		to.want(12-count, "LLEN", "list")
		from.awaitPoint()
		from.run("standby check "+standbyPlace, 0, "equals the point")
	}
	switchOver(east, west, 1)
	switchOver(west, east, 2)

	// The old primary and its follower live on, and it holds the lease.
	east.want(int64(3), "INCR", "count")
	west.awaitPoint()
	west.run("standby promote --force "+standbyPlace, 0, "are lost")
	west.want(int64(4), "INCR", "count")
	east.awaitStatus("--discard")
	if _, _, err := east.conn.Do("INCR", "count"); err == nil || !strings.HasPrefix(err.Error(), "READONLY") {
		t.Fatalf("the old primary answers %v", err)
	}
	east.run("standby demote --discard", 0, "is a standby")
	east.awaitPoint()
	west.run("backup verify "+standbyPlace, 0, "verified")
	west.run("standby demote", 0, "is a standby at")
	east.run("standby promote "+standbyPlace, 0, "with all writes")
	east.want("4", "GET", "count")
	east.want(string(value), "LINDEX", "list", "9")
}

// awaitCopyAndPruning waits until the oldest point is a full one that was copied in the background.
func awaitCopyAndPruning(t *testing.T, s Storage) {
	t.Helper()
	must(t, harness.Await(2*time.Minute, func(ctx context.Context) error {
		points, err := listPoints(ctx, s)
		if err != nil {
			return err
		}
		full := slices.IndexFunc(points, func(p Point) bool { return p.Full })
		if full < 0 {
			return fmt.Errorf("none of %d points is full", len(points))
		}
		m, err := readPoint(ctx, s, points[full].name())
		if err == nil && m.Increment == "" {
			return fmt.Errorf("the point number %d is no copy", m.Number)
		}
		return err
	}))
}
