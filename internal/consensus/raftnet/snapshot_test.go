package raftnet

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// If this fails, one that has been replaced goes on sending its state, and its
// follower reads that and takes nothing from the next leader meanwhile.
func TestSnapshotEndsWithLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := New(testConfig("a", played{newPipes(nil)}))
		defer tr.Close()
		data, read := strings.NewReader(strings.Repeat("x", 1<<20)), 0
		tr.Leads = func(uint64) bool { return read < 2 }
		err := tr.InstallSnapshot("f", "hears", &raft.InstallSnapshotRequest{Term: 1, Size: data.Size()}, new(raft.InstallSnapshotResponse),
			readerFunc(func(p []byte) (int, error) { read++; return data.Read(p) }))
		if err != errTermLeft || read != 2 {
			t.Errorf("%v after %d reads", err, read)
		}
	})
}

// If this fails, a large snapshot is sent as fast as the disks go, and clients wait; or
// so slowly that its follower is away for minutes.
func TestSnapshotRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 4 * snapshotRate
		left := size
		s := &throttledReader{check: func() error { return nil }, Reader: readerFunc(func(p []byte) (int, error) {
			if left == 0 {
				return 0, io.EOF
			}
			n := min(len(p), left)
			left -= n
			return n, nil
		})}
		start := time.Now()
		if n, err := io.Copy(io.Discard, s); n != size || err != nil {
			t.Fatal(n, err)
		}
		if took := time.Since(start); took < 4*time.Second-2*rateSlack || took > 4*time.Second {
			t.Errorf("%d MiB took %v", size>>20, took)
		}
	})
}

// If this fails, a copy that failed while its follower was away, or after
// minutes of work, has the follower restarted in the middle of the next one; a
// follower that fails every copy is alive for all who look; or one is blamed for
// the leader's own disk.
func TestFailedCopyAndRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hung, pause = 5 * time.Minute, 20 * time.Second
		tr := New(testConfig("a", played{newPipes(nil)}))
		tr.Timeout = hung
		tr.Leads = func(uint64) bool { return true }
		defer tr.Close()
		install := func(to raft.ServerAddress, data io.Reader) {
			if err := tr.InstallSnapshot("f", to, &raft.InstallSnapshotRequest{Term: 1}, new(raft.InstallSnapshotResponse), data); err == nil {
				t.Error("nobody has installed the copy")
			}
		}
		call := func(to raft.ServerAddress, entries ...*raft.Log) {
			if err := tr.AppendEntries("f", to, &raft.AppendEntriesRequest{Term: 1, Entries: entries}, new(raft.AppendEntriesResponse)); err == nil {
				t.Error("nobody has answered")
			}
		}
		want := func(what string, d time.Duration) {
			t.Helper()
			if got := tr.StalledFor("f", 1); got != d {
				t.Errorf("%s: it stands still for %v, want %v", what, got, d)
			}
		}
		whole := strings.NewReader("")
		meanwhile := func(fn func()) { go func() { pass(time.Minute); fn() }() }

		meanwhile(func() { call("away") })
		install("silent", whole)
		want("a copy hung while its follower was away", 0)
		pass(pause)
		install("away", whole)
		want("the next failed at once", pause)
		meanwhile(func() { want("a copy is under way", 0) })
		install("silent", whole)
		want("that one failed after minutes", pause)
		pass(pause)
		install("away", whole)
		want("one more failed at once", 2*pause)
		pass(pause)
		install("hears", iotest.ErrReader(errors.New("bad sector")))
		want("the leader's own disk failed", 2*pause)

		meanwhile(func() { call("away") })
		call("silent", &raft.Log{Data: []byte("x")})
		want("an append hung while its follower was away", hung-time.Minute)
	})
}

// If this fails, a leader logs a broken pipe instead of why its snapshot is refused.
func TestSenderLearnsOfRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := pairOfEndpoints(t)
		follower.Receive = func(*raft.InstallSnapshotRequest, io.Reader) (func(), error) { return nil, errors.New("no room") }
		endless := readerFunc(func(p []byte) (int, error) { return len(p), nil })
		err := leader.sendSnapshot("b", &raft.InstallSnapshotRequest{RPCHeader: sender}, new(raft.InstallSnapshotResponse), endless)
		if !errors.Is(err, errRefused) || !strings.HasSuffix(err.Error(), "no room") {
			t.Error(err)
		}
	})
}
