package consensus

import (
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/export"
	"shardkv/internal/base/fairshare"
	"shardkv/internal/base/wake"
	"shardkv/internal/consensus/raftlog"
	"shardkv/internal/consensus/snapshot"
	"shardkv/internal/version"
)

// writtenPart is how many bytes of rows count like one byte of entries: rows are
// larger than the entries that they come from, and are written faster.
const writtenPart = 2

// memtablePart divides a replica's share of the memtables into the rows after which a checkpoint
// is due. At half of the share the active memtable is full, and applying waits for its flush.
const memtablePart = 3

// calmSnapshot is after how long one in calmPart of SnapshotBytes is enough for a checkpoint, which
// is then over sooner. Where they come faster, more and smaller tables would cost too much to merge.
const (
	calmSnapshot = 4 * time.Second
	calmPart     = 3
)

// notApplied is the result of an entry that this replica, having failed,
// did not apply though it is committed.
type notApplied struct{}

// applier is the library's BatchingFSM over the Machine. Its methods run on the
// library's FSM goroutine, the accessors anywhere.
type applier struct {
	machine Machine
	fail    func(error)
	failed  func() bool
	metrics Metrics
	snaps   *snapshot.Store

	now     atomic.Pointer[Meta]
	term    atomic.Uint64 // newest term whose start is applied
	started chan struct{} // woken when term has moved

	moved   wake.Signal // more has been applied
	entries []Entry     // scratch

	history tracker
	unsaved chan struct{} // woken when the history has more that is committed

	bounds       Bounds
	limits       Bounds        // of the next checkpoint, drawn anew after each
	calm         time.Time     // from when a part of their bytes is enough
	sinceEntries atomic.Uint64 // applied since the last checkpoint
	sinceBytes   atomic.Int64
	dirty, full  chan struct{} // woken when they grow, and pass their limits

	memtables fairshare.Pool
	written   atomic.Int64 // bytes of rows since the last checkpoint
}

func newApplier(c Config, fail func(error), failed func() bool) *applier {
	a := &applier{
		machine: c.Machine, fail: fail, failed: failed, metrics: c.Metrics, bounds: c.Bounds, memtables: c.Shared.Memtables,
		started: make(chan struct{}, 1), dirty: make(chan struct{}, 1), full: make(chan struct{}, 1),
		unsaved: make(chan struct{}, 1),
	}
	a.drawLimits()
	a.settle(c.Machine.Meta())
	return a
}

// drawLimits lets the next checkpoint come up to a quarter sooner than Bounds say:
// else all replicas of a group, and all groups of a node under even load, make
// theirs at once, and clients wait until a majority is done.
func (a *applier) drawLimits() {
	part, b := 1-rand.Float64()/4, a.bounds
	a.limits = Bounds{
		SnapshotEntries: uint64(math.Ceil(part * float64(b.SnapshotEntries))),
		SnapshotBytes:   int64(part * float64(b.SnapshotBytes)),
	}
	a.calm = time.Now().Add(time.Duration(part * float64(calmSnapshot)))
}

func (a *applier) meta() Meta { return *a.now.Load() }

// settle publishes what the machine has applied and wakes who waits for it.
func (a *applier) settle(m Meta) {
	a.history.applied(m)
	a.now.Store(&m)
	a.moved.Wake()
	wake.Poke(a.unsaved)
}

// Apply implements raft.FSM.
func (a *applier) Apply(l *raft.Log) any { return a.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM. It skips what the machine has: after
// an installation, or behind a checkpoint newer than the library's note of it.
func (a *applier) ApplyBatch(logs []*raft.Log) []any {
	results := make([]any, len(logs))
	applied := a.meta().Index
	a.entries = a.entries[:0]
	skipped, bytes := 0, int64(0)
	var fault error
	if a.failed() {
		fault = ErrClosed
	}
	for i, l := range logs {
		if fault != nil {
			results[i] = notApplied{}
			continue
		}
		if l.Index <= applied {
			skipped++
			continue
		}
		e := Entry{Index: l.Index, Term: l.Term, Kind: Membership}
		if l.Type == raft.LogConfiguration {
			e.Data = snapshot.EncodeMembership(raft.DecodeConfiguration(l.Data))
		} else if e.Kind, e.Data, fault = unseal(l.Data); fault != nil {
			fault = fmt.Errorf("committed entry %d: %w", l.Index, fault)
			results[i] = notApplied{}
			continue
		}
		bytes += raftlog.EntrySize(l)
		a.entries = append(a.entries, e)
	}
	if len(a.entries) > 0 {
		a.apply(results[skipped:], bytes)
		clear(a.entries) // or the longest batch would keep its data alive
	}
	if fault != nil {
		a.fail(fault)
	}
	return results
}

func (a *applier) apply(results []any, bytes int64) {
	start := time.Now()
	answers := a.machine.Apply(a.entries)
	last := a.entries[len(a.entries)-1]
	m := a.machine.Meta()
	if len(answers) != len(a.entries) {
		panic(fmt.Sprintf("machine answered %d of %d entries up to %s %d", len(answers), len(a.entries), last.Kind, last.Index))
	}
	copy(results, answers)
	if m.Index != last.Index {
		a.fail(whyStopped(answers, m.Index, last.Index))
	}
	for i, e := range a.entries {
		if e.Index > m.Index {
			results[i] = notApplied{}
		} else if e.Kind == TermStart {
			a.term.Store(e.Term)
			wake.Poke(a.started)
		}
	}
	a.settle(m)
	if a.metrics.Applied != nil {
		a.metrics.Applied(time.Since(start), len(a.entries))
	}
	if w, ok := a.machine.(Writer); ok {
		bytes = max(bytes, w.Written()/writtenPart)
		a.written.Add(w.Written())
	}
	a.sinceEntries.Add(uint64(len(a.entries)))
	a.sinceBytes.Add(bytes)
	wake.Poke(a.dirty)
	if a.due(start) {
		wake.Poke(a.full)
	}
}

// whyStopped explains why the machine stopped at an index before the last one.
func whyStopped(answers []any, at, last uint64) error {
	for _, answer := range answers {
		if err, ok := answer.(error); ok && errors.Is(err, version.ErrUnknown) {
			return err
		}
	}
	return fmt.Errorf("%w: machine stands at %d, was given entries up to %d", ErrStalled, at, last)
}

// due says whether the next checkpoint's limits are reached.
func (a *applier) due(now time.Time) bool {
	bytes := a.limits.SnapshotBytes
	drawn := float64(bytes) / float64(a.bounds.SnapshotBytes)
	if a.written.Load() >= int64(drawn*float64(a.rowLimit())) {
		return true
	}
	if now.After(a.calm) {
		bytes /= calmPart
	}
	return a.sinceEntries.Load() >= a.limits.SnapshotEntries || a.sinceBytes.Load() >= bytes
}

func (a *applier) rowLimit() int64 { return a.memtables.Limit(math.MaxInt64) / memtablePart }

// enough says whether so much was applied that a checkpoint is worth a small table of the
// machine. Less is replayed in no time.
func (a *applier) enough() bool {
	const part = 8
	return a.sinceEntries.Load() >= a.bounds.SnapshotEntries/part || a.sinceBytes.Load() >= a.bounds.SnapshotBytes/part ||
		a.written.Load() >= a.rowLimit()/2
}

// Snapshot implements raft.FSM.
func (a *applier) Snapshot() (raft.FSMSnapshot, error) {
	if a.failed() {
		return nil, ErrClosed
	}
	a.sinceEntries.Store(0)
	a.sinceBytes.Store(0)
	a.written.Store(0)
	select {
	case <-a.full: // of entries that came after the checkpoint was begun, and are in it
	default:
	}
	a.drawLimits()
	return snapshot.Checkpoint{}, nil
}

// Restore implements raft.FSM, for the snapshot that is being received.
func (a *applier) Restore(io.ReadCloser) error {
	if a.failed() {
		return ErrClosed
	}
	err := a.snaps.Restore()
	if errors.Is(err, version.ErrUnknown) {
		a.fail(err)
	}
	return err
}

// snapshotMachine implements snapshot.Machine.
type snapshotMachine struct{ a *applier }

func (s snapshotMachine) Meta() snapshot.Meta       { return snapshot.Meta(s.a.machine.Meta()) }
func (s snapshotMachine) Applied() snapshot.Meta    { return snapshot.Meta(s.a.meta()) }
func (s snapshotMachine) Publish(m snapshot.Meta)   { s.a.settle(Meta(m)) }
func (s snapshotMachine) Install(r io.Reader) error { return s.a.machine.Install(r) }

func (s snapshotMachine) Checkpoint() (snapshot.Meta, error) {
	m, err := s.a.machine.Checkpoint()
	return snapshot.Meta(m), err
}

func (s snapshotMachine) Export(w export.Writer) error {
	_, err := s.a.machine.Export(w)
	return err
}
