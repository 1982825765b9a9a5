package raftlog

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"
)

const sealSegment = 64 << 10

func openWAL(t *testing.T, dir string) *wal.WAL {
	t.Helper()
	w, _, _ := openParts(t, dir)
	return w
}

// openParts opens a log as a replica does, until the test ends.
func openParts(t *testing.T, dir string) (*wal.WAL, *segmentFiles, *metaStore) {
	t.Helper()
	meta, err := checkLog(dir)
	if err != nil {
		t.Fatal(err)
	}
	w, files, err := openLog(dir, Config{SegmentBytes: sealSegment, Logger: hclog.NewNullLogger()}, meta)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(w.Close(), files.close()); err != nil {
			t.Error(err)
		}
	})
	return w, files, meta
}

func sealedEntry(i uint64) *raft.Log {
	l := &raft.Log{Index: i, Term: 1, Data: make([]byte, 4096)}
	l.Extensions = []byte{0, 0, 0, 0}
	sum := logSum(l)
	l.Extensions = []byte{byte(sum >> 24), byte(sum >> 16), byte(sum >> 8), byte(sum)}
	return l
}

// cutMeta is raft-wal's index, which is never written again after the first
// segment has begun.
type cutMeta struct {
	*metaStore
	commits int
}

func (m *cutMeta) CommitState(s types.PersistentState) error {
	if m.commits++; m.commits > 1 {
		return errors.New("killed")
	}
	return m.metaStore.CommitState(s)
}

// killedAtSeal returns the folder of a log whose process was killed after its
// segment was sealed and before the next one was begun, and its last index.
func killedAtSeal(t *testing.T) (dir string, last uint64) {
	t.Helper()
	dir = t.TempDir()
	meta, _, err := openMeta(dir)
	if err != nil {
		t.Fatal(err)
	}
	w, err := wal.Open(dir, wal.WithSegmentSize(sealSegment), wal.WithMetaStore(&cutMeta{metaStore: meta}), wal.WithLogger(hclog.NewNullLogger()))
	if err != nil {
		t.Fatal(err)
	}
	for err == nil {
		if err = w.StoreLogs([]*raft.Log{sealedEntry(last + 1)}); err == nil {
			last++
		}
	}
	if !errors.Is(err, wal.ErrSealed) || last < 2 {
		t.Fatalf("%v after %d entries", err, last)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return dir, last
}

// TestSealedTail: a log that was killed between sealing a segment and beginning
// the next one takes entries again and has lost none, also if it is killed once
// more while that is put right. Else the replica would follow nobody ever again.
func TestSealedTail(t *testing.T) {
	for _, at := range []string{"not killed again", "killed with the last entry held", "killed with it removed"} {
		t.Run(at, func(t *testing.T) {
			dir, last := killedAtSeal(t)
			held := filepath.Join(t.TempDir(), heldFile)
			w := openWAL(t, dir)
			if at != "not killed again" {
				if err := os.WriteFile(held, encodeHeld(sealedEntry(last)), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if at == "killed with it removed" {
				if err := w.DeleteRange(last, last); err != nil {
					t.Fatal(err)
				}
			}
			if err := restoreHeld(w, held); err != nil {
				t.Fatal(err)
			}
			e := &Log{store: w, held: held, sizes: newSizes(1, last, 0), cache: cache{maxEntries: 1, maxBytes: 1}, syncer: new(syncer)}
			e.guard = &guard{fail: func(err error) { t.Error(err) }, stall: time.Minute}
			next := &raft.Log{Index: last + 1, Term: 1, Data: []byte("x")}
			if err := e.StoreLog(next); err != nil {
				t.Fatal(err)
			}
			for i := uint64(1); i <= last+1; i++ {
				var l raft.Log
				if err := e.GetLog(i, &l); err != nil || l.Index != i {
					t.Fatalf("entry %d: %+v, %v", i, l.Index, err)
				}
			}
			if _, err := os.Stat(held); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("the entry is still held aside: %v", err)
			}
		})
	}
}

// If this fails, a segment whose last append was torn by a crash is taken for full,
// with what there is of its index: one restart later its entries cannot be read.
func TestTornSeal(t *testing.T) {
	dir, last := killedAtSeal(t)
	path := segmentsIn(t, dir)[0]
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	_, end, _ := tailDamage(b)
	clear(b[end-frameHeader-int(last)*2 : end]) // half of the index, and the commit
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Run("append", func(t *testing.T) {
		e := &Log{store: openWAL(t, dir), held: filepath.Join(t.TempDir(), heldFile), sizes: newSizes(1, last-1, 0), syncer: new(syncer)}
		e.guard = &guard{fail: func(err error) { t.Error(err) }, stall: time.Minute}
		if err := e.StoreLog(&raft.Log{Index: last, Term: 1}); err != nil {
			t.Fatal(err)
		}
	})
	t.Run("read", func(t *testing.T) {
		e := &Log{store: openWAL(t, dir), guard: &guard{}}
		for i := uint64(1); i <= last; i++ {
			if err := e.GetLog(i, new(raft.Log)); err != nil {
				t.Error(err)
			}
		}
	})
}

// If this fails, a segment whose index the disk refused when the log was truncated is
// taken for whole by the next try: one restart later its entries cannot be read.
func TestFailedSealStops(t *testing.T) {
	w, files, _ := openParts(t, t.TempDir())
	var failed error
	e, err := newLog(w, &guard{fail: func(err error) { failed = err }, stall: time.Minute}, Config{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	e.syncer = files.syncer
	fill(t, e, 1, 5, 1)
	files.syncer.sync = func(*segmentFile) error { return syscall.EIO }
	if err := e.DeleteRange(4, 5); !errors.Is(err, syscall.EIO) || !errors.Is(failed, ErrStalled) {
		t.Errorf("truncated: %v, failed: %v", err, failed)
	}
}
