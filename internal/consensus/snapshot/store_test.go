package snapshot

import (
	"errors"
	"io"
	"log/slog"
	"math"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"shardkv/internal/consensus/raftlog"
	"shardkv/internal/durable"
)

// rig is a Store over a real log. It is its own machine, whose state is an index in term 1.
type rig struct {
	*Store
	t       *testing.T
	applied uint64
}

func (r *rig) Meta() Meta {
	return Meta{Index: r.applied, Term: 1, Membership: EncodeMembership(raft.Configuration{})}
}
func (r *rig) Applied() Meta                  { return r.Meta() }
func (r *rig) Checkpoint() (Meta, error)      { return r.Meta(), nil }
func (r *rig) Export(io.Writer) (Meta, error) { return r.Meta(), nil }
func (r *rig) Install(io.Reader) error        { return errors.New("unexpected installation") }
func (r *rig) Publish(Meta)                   {}
func (r *rig) Down() bool                     { return false }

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

// receive begins to receive a snapshot.
func (r *rig) receive(index, term uint64, size int) (raft.SnapshotSink, error) {
	k, err := r.Create(1, index, term, raft.Configuration{}, 1, nil)
	r.must(err)
	r.t.Cleanup(func() { k.Cancel() })
	_, err = k.Write(make([]byte, size))
	return k, err
}

// If this fails, a torn received file is installed, or keeps a replica down.
func TestReceivedDamagedIsDropped(t *testing.T) {
	r := newRig(t, 1)
	r.must(os.WriteFile(r.path(receivedData), []byte("torn"), 0o600))
	r.must(writeRecord(r.path(receivedMeta), record{index: 99, term: 9, size: 4, sum: 1}))
	_, err := Open(r.c)
	r.must(err)
	if untouched, err := Untouched(r.c.Dir); !untouched {
		t.Errorf("the snapshot is still there: %v", err)
	}
}

// If this fails, a late snapshot, or a checkpoint that raced with an installation, takes
// the state or the log back.
func TestOlderNeverReplacesNewer(t *testing.T) {
	r := newRig(t, 1)
	expect := func(what string, index, term uint64, want error) {
		if _, err := r.receive(index, term, 5); !errors.Is(err, want) {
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

// If this fails, the library's second Close of a sink fails every checkpoint.
func TestSinkCloseTwice(t *testing.T) {
	r := newRig(t, 1)
	k, err := r.receive(r.applied+5, 1, 5)
	r.must(errors.Join(err, k.Close(), k.Close(), k.Cancel()))
	meta, f, err := r.Open(receivedID)
	r.must(err)
	defer f.Close()
	if k.ID() != receivedID || meta.Size != 5 {
		t.Errorf("id %q, size %d", k.ID(), meta.Size)
	}
}

// If this fails, a snapshot is synced in one go while other groups wait, or goes on
// after others have taken the space.
func TestSnapshotIsReceivedInSteps(t *testing.T) {
	r, steps, free := newRig(t, 1), 0, int64(1<<40)
	r.c.Space = func(string) (int64, int64, error) { steps++; return free, free, nil }
	k, err := r.receive(r.applied+5, 1, 3*durable.Step)
	if err != nil || steps != 3 {
		t.Errorf("with room: %d steps, %v", steps, err)
	}
	free = Reserve
	if _, err := k.Write(make([]byte, 3*durable.Step)); !errors.Is(err, ErrNoRoom) {
		t.Errorf("without room: %v", err)
	}
}
