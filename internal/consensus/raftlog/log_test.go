package raftlog

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func memoryLog(t *testing.T) *Log {
	t.Helper()
	g := &guard{fail: func(err error) { t.Error(err) }, stall: time.Minute}
	e, err := newLog(monotonic{raft.NewInmemStore()}, g, Config{CacheEntries: 2, CacheBytes: 1 << 20}, 0)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// monotonic refuses gaps, as raft-wal does.
type monotonic struct{ *raft.InmemStore }

func (m monotonic) StoreLogs(logs []*raft.Log) error {
	if last, _ := m.LastIndex(); last > 0 && logs[0].Index != last+1 {
		return fmt.Errorf("non-monotonic: %d after %d", logs[0].Index, last)
	}
	return m.InmemStore.StoreLogs(logs)
}

func fill(t *testing.T, e *Log, from, to, term uint64) {
	t.Helper()
	for i := from; i <= to; i++ {
		if err := e.StoreLog(&raft.Log{Index: i, Term: term, Data: []byte{byte(i)}}); err != nil {
			t.Fatal(err)
		}
	}
}

func wantRange(t *testing.T, e *Log, first, last uint64) {
	t.Helper()
	f, _ := e.FirstIndex()
	l, _ := e.LastIndex()
	if f != first || l != last {
		t.Fatalf("log is %d to %d, want %d to %d", f, l, first, last)
	}
}

// If this fails, a snapshot that comes late takes acknowledged entries away:
// the library removes the whole log of a store without gaps.
func TestInstalledSnapshotKeepsWhatFollows(t *testing.T) {
	e := memoryLog(t)
	fill(t, e, 1, 10, 3)
	e.installed.Store(&raft.SnapshotMeta{Index: 6, Term: 3})
	if err := e.DeleteRange(1, 10); err != nil {
		t.Fatal(err)
	}
	wantRange(t, e, 7, 10)
	// Another history at that place: all of it goes.
	e.installed.Store(&raft.SnapshotMeta{Index: 8, Term: 4})
	if err := e.DeleteRange(7, 10); err != nil {
		t.Fatal(err)
	}
	wantRange(t, e, 0, 0)
}

// If this fails, a crash between installing a snapshot and removing the log
// leaves a replica that can append nothing for ever.
func TestGapAfterSnapshotIsClosed(t *testing.T) {
	e := memoryLog(t)
	fill(t, e, 1, 10, 3)
	if err := e.StoreLog(&raft.Log{Index: 21, Term: 3}); err == nil {
		t.Fatal("a gap without a snapshot was accepted")
	}
	e.installed.Store(&raft.SnapshotMeta{Index: 20, Term: 3})
	fill(t, e, 21, 22, 3)
	wantRange(t, e, 21, 22)
	if err := e.GetLog(10, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Fatal(err)
	}
}

// If this fails, an entry is read back changed.
func TestEveryFieldIsChecked(t *testing.T) {
	for name, damage := range map[string]func(*raft.Log){
		"index":    func(l *raft.Log) { l.Index++ },
		"term":     func(l *raft.Log) { l.Term-- },
		"type":     func(l *raft.Log) { l.Type = raft.LogConfiguration },
		"data":     func(l *raft.Log) { l.Data = []byte("y") },
		"checksum": func(l *raft.Log) { l.Extensions = nil },
	} {
		e := memoryLog(t)
		fill(t, e, 1, 5, 1) // two of them are in memory
		var l raft.Log
		if err := e.GetLog(2, &l); err != nil || l.Data[0] != 2 || l.Extensions != nil {
			t.Fatal(l, err)
		}
		store := e.store.(monotonic)
		if err := store.GetLog(2, &l); err != nil {
			t.Fatal(err)
		}
		damage(&l)
		at := l.Index
		l.Index = 2
		if err := store.InmemStore.StoreLogs([]*raft.Log{&l}); err != nil {
			t.Fatal(err)
		}
		l.Index = at
		if err := e.GetLog(2, new(raft.Log)); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// overtaken closes the file under the first reader of each entry.
type overtaken struct {
	monotonic
	read map[uint64]bool
}

func (o overtaken) GetLog(i uint64, l *raft.Log) error {
	if !o.read[i] {
		o.read[i] = true
		return &os.PathError{Op: "read", Path: "1.wal", Err: os.ErrClosed}
	}
	return o.monotonic.GetLog(i, l)
}

// If this fails, a leader that reads slowly while its log is cut takes itself for
// damaged, and is made anew.
func TestLogIsCutUnderReader(t *testing.T) {
	e := memoryLog(t)
	e.store = overtaken{e.store.(monotonic), map[uint64]bool{}}
	fill(t, e, 1, 9, 1)
	if err := e.DeleteRange(1, 4); err != nil {
		t.Fatal(err)
	}
	var l raft.Log
	if err := e.GetLog(4, &l); err != raft.ErrLogNotFound {
		t.Errorf("an entry that was cut: %v", err)
	}
	if err := e.GetLog(5, &l); err != nil || l.Index != 5 {
		t.Errorf("an entry that was not: %v", err)
	}
}

// If this fails, a follower whose append failed right after a truncation
// refuses every later append until somebody restarts it.
func TestFailedAppendAfterTruncationStops(t *testing.T) {
	var failed error
	f := &fullStore{LogStore: raft.NewInmemStore()}
	e, err := newLog(f, &guard{fail: func(err error) { failed = err }, stall: time.Minute}, Config{CacheEntries: 2, CacheBytes: 1 << 20}, 0)
	if err != nil {
		t.Fatal(err)
	}
	fill(t, e, 1, 10, 3)
	f.full = true
	if err := e.StoreLog(&raft.Log{Index: 11, Term: 3}); err == nil || failed != nil {
		t.Fatal("a single failure: ", err, failed)
	}
	if err := e.DeleteRange(8, 10); err != nil {
		t.Fatal(err)
	}
	if err := e.StoreLog(&raft.Log{Index: 8, Term: 4}); err == nil || !errors.Is(failed, ErrStalled) {
		t.Fatal("after a truncation: ", err, failed)
	}
}

// fullStore refuses appends while it is full.
type fullStore struct {
	raft.LogStore
	full bool
}

func (s *fullStore) StoreLogs(logs []*raft.Log) error {
	if s.full {
		return syscall.ENOSPC
	}
	return s.LogStore.StoreLogs(logs)
}
