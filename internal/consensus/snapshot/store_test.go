package snapshot

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"math"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"shardkv/internal/base/export"
	"shardkv/internal/consensus/raftlog"
	"shardkv/internal/diskspace"
)

// rig is a Store over a real log. It is its own machine, whose state is an index in term 1.
type rig struct {
	*Store
	t       *testing.T
	applied uint64
	state   []byte // what it exports
}

func (r *rig) Meta() Meta {
	return Meta{Index: r.applied, Term: 1, Membership: EncodeMembership(raft.Configuration{})}
}
func (r *rig) Applied() Meta             { return r.Meta() }
func (r *rig) Checkpoint() (Meta, error) { return r.Meta(), nil }
func (r *rig) Publish(Meta)              {}

func (r *rig) Export(w export.Writer) error {
	if err := w.Begin(export.Header{Index: r.applied, Term: 1, Membership: r.Meta().Membership}); err != nil {
		return err
	}
	_, err := w.Write(r.state)
	return err
}

func (r *rig) Install(from io.Reader) error {
	_, err := io.Copy(io.Discard, from)
	return err
}

func newRig(t *testing.T, trailingBytes int64) *rig {
	r, dir := &rig{t: t}, t.TempDir()
	l, err := raftlog.Open(raftlog.Config{Dir: dir, SegmentBytes: 64 << 10, Stall: time.Minute,
		Fail: func(err error) { t.Error(err) }, Logger: hclog.NewNullLogger()})
	r.must(err)
	t.Cleanup(func() { r.must(l.Close()) })
	r.Store, err = Open(Config{Dir: dir, Machine: r, Log: l, TrailingBytes: trailingBytes,
		Slowest: func() uint64 { return math.MaxUint64 }, Logger: slog.New(slog.DiscardHandler)})
	r.must(err)
	l.CompactLimit = r.CompactLimit
	r.apply(5, 1)
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// apply appends and applies n entries.
func (r *rig) apply(n, size int) {
	var logs []*raft.Log
	for range n {
		r.applied++
		logs = append(logs, &raft.Log{Index: r.applied, Term: 1, Data: make([]byte, size)})
	}
	r.must(r.c.Log.StoreLogs(logs))
}

// If this fails, a file that release 0.3.0 received stays, or keeps a replica down.
func TestSnapshotThatWasNotInstalledIsDropped(t *testing.T) {
	r := newRig(t, 1)
	r.must(os.WriteFile(r.path(receivedData), []byte("torn"), 0o600))
	r.must(writeRecord(r.path(receivedMeta), record{index: 99, term: 9, size: 4, sum: 1}))
	_, err := Open(r.c)
	r.must(err)
	if _, err := os.Stat(r.path(receivedData)); err == nil {
		t.Error("its data is still there")
	}
	if untouched, err := Untouched(r.c.Dir); !untouched {
		t.Errorf("the snapshot is still there: %v", err)
	}
}

// If this fails, a late snapshot, or a checkpoint that raced with an installation, takes
// the state or the log back.
func TestOlderNeverReplacesNewer(t *testing.T) {
	r := newRig(t, 1)
	expect := func(what string, index, term uint64, want error) {
		k, err := r.Create(1, index, term, raft.Configuration{}, 1, nil)
		r.must(err)
		if err := k.Close(); !errors.Is(err, want) {
			t.Errorf("%s: %v", what, err)
		}
	}
	expect("behind what is applied", r.applied-1, 1, errOlder)
	expect("the same, of another term", r.applied-1, 2, errOlder)
	r.must(r.checkpoint(r.applied, 1))
	if err := r.checkpoint(2, 1); !errors.Is(err, errOlder) {
		t.Errorf("local, below the floor: %v", err)
	}
	r.must(r.c.Log.StoreLog(&raft.Log{Index: r.applied + 1, Term: 1}))
	expect("a late duplicate", r.applied, 1, errOlder)
	expect("newer", r.applied+10, 1, nil)
}

// If this fails, the log is compacted past an entry at which the machine has stopped.
func TestCheckpointEndsAtTheMachine(t *testing.T) {
	r := newRig(t, 1)
	if err := r.checkpoint(r.applied+1, 1); err == nil || r.Floor().Index != 0 {
		t.Errorf("floor at %d, %v", r.Floor().Index, err)
	}
}

// If this fails, the data of one snapshot is installed for the request of another.
func TestOneSnapshotAtATime(t *testing.T) {
	r := newRig(t, 1)
	done, err := r.Receive(&raft.InstallSnapshotRequest{LastLogIndex: 98}, nil)
	r.must(err)
	defer done()
	if _, err := r.Receive(&raft.InstallSnapshotRequest{LastLogIndex: 99}, nil); !errors.Is(err, errBusy) {
		t.Error(err)
	}
}

// If this fails, a snapshot that is larger than announced fills the disk, again and again. Or a
// replica deletes its data after a passing shortage.
func TestSnapshotRunsOutOfSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1)
		data := bytes.NewReader(make([]byte, 8<<20))
		r.c.Space = func(string) (int64, int64, error) { return diskspace.Reserve + int64(data.Len()) - 4<<20, 0, nil }
		q := &raft.InstallSnapshotRequest{LastLogIndex: 99, Size: 1 << 20}
		for _, repeated := range []bool{false, true} {
			done, err := r.Receive(q, data)
			r.must(err)
			<-time.After(time.Second)
			if err := r.Restore(); !errors.Is(err, ErrNoRoom) || data.Len() < 3<<20 {
				t.Errorf("%v with %d bytes unread", err, data.Len())
			}
			done()
			data.Seek(0, io.SeekStart)
			if _, err := r.Receive(q, data); !errors.Is(err, ErrNoRoom) {
				t.Errorf("at once: %v", err)
			}
			if lacks, refused := r.Shortfall(); !refused || (lacks > 0) != repeated {
				t.Errorf("repeated %v: refused %v, lacks %d bytes", repeated, refused, lacks)
			}
			<-time.After(retryFactor * time.Second)
		}
	})
}

func (r *rig) setFree(bytes int64) {
	r.c.Space = func(string) (int64, int64, error) { return bytes, 0, nil }
}

func TestExportEndsWhenItsDiskFills(t *testing.T) {
	r := newRig(t, 1)
	r.state = make([]byte, 2*spaceCheckBytes)
	for _, c := range []struct {
		before, after int64 // MiB
		want          error
	}{{9000, 500, nil}, {9000, 400, ErrNoRoom}, {400, 390, nil}, {400, 300, ErrNoRoom}} {
		r.setFree(c.before << 20)
		_, e, err := r.Open(stateID)
		r.must(err)
		r.must(e.(*Export).Prepare(new(raft.InstallSnapshotRequest)))
		r.setFree(c.after << 20)
		if _, err := io.Copy(io.Discard, e); !errors.Is(err, c.want) {
			t.Errorf("from %d to %d MiB: %v", c.before, c.after, err)
		}
		r.must(e.Close())
	}
}

func TestTightDiskKeepsLessLog(t *testing.T) {
	r := newRig(t, 800)
	for free, want := range map[int64]int64{9000 << 20: 800, 720 << 20: 100} {
		r.setFree(free)
		if got := r.TrailingBytes(); got != want {
			t.Errorf("%d bytes with %d free, want %d", got, free, want)
		}
	}
}

// If this fails, a replica is rebuilt to make room for a snapshot, although the log would have done.
func TestOptionalSnapshotLeavesNoShortfall(t *testing.T) {
	for _, size := range []int64{1 << 30, 1 << 20} { // The first is refused, and the second runs out.
		r := newRig(t, 1)
		data := bytes.NewReader(make([]byte, 8<<20))
		r.c.Space = func(string) (int64, int64, error) { return diskspace.Reserve + int64(data.Len()) - 4<<20, 0, nil }
		done, err := r.Receive(&raft.InstallSnapshotRequest{SnapshotVersion: Optional, LastLogIndex: 99, Size: size}, data)
		if err == nil {
			err = r.Restore()
			done()
		}
		if lacks, refused := r.Shortfall(); !errors.Is(err, ErrNoRoom) || refused || lacks > 0 {
			t.Errorf("%d bytes: %v, refused %v, lacks %d bytes", size, err, refused, lacks)
		}
	}
}
