package consensus

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"shardkv/internal/failpoint"
	"shardkv/internal/version"
)

// DefaultCacheBytes is Bounds.CacheBytes unless given.
const DefaultCacheBytes = 4 << 20

// guard is what the stores do when a disk lies, fails or hangs. The library
// answers a log that cannot be read, or a term that cannot be written, with a
// panic of the whole process; instead the replica is failed and the goroutine
// that asked ends, deferred calls and all, as if it had been shut down.
type guard struct {
	armed atomic.Bool   // from NewRaft's return on; before, errors are returned
	fail  func(error)   // fails the replica; returns at once
	stall time.Duration // one write may take so long
}

// stop reports err and does not return once the guard is armed.
func (g *guard) stop(err error) error {
	if !g.armed.Load() {
		return err
	}
	g.fail(err)
	runtime.Goexit()
	return err
}

// watch fails the replica unless the returned function is called in time. The last part of
// that time begins only when the timer has run: a process that was paused finds it overdue,
// and its disk has had no chance.
func (g *guard) watch(what string) (returned func()) {
	const lastPart = 4
	var over atomic.Bool
	t := time.AfterFunc(g.stall-g.stall/lastPart, func() {
		time.AfterFunc(g.stall/lastPart, func() {
			if !over.Load() {
				g.fail(fmt.Errorf("%w: %s takes more than %v", ErrHangs, what, g.stall))
			}
		})
	})
	return func() {
		over.Store(true)
		t.Stop()
	}
}

// entryLog is the library's LogStore over raft-wal, which checks nothing when
// it reads: each entry is stored with a checksum of its own over index, term,
// type and data (in Extensions, which the library leaves to its user), checked
// whenever it is read back from the file.
type entryLog struct {
	store   raft.LogStore
	guard   *guard
	recent  recent
	weights *weights
	stored  func(took time.Duration, entries, bytes int)

	// installed is the newest snapshot the state was replaced by.
	installed atomic.Pointer[raft.SnapshotMeta]
	// truncated: a suffix was removed and nothing appended since. Used on the
	// library's main goroutine only.
	truncated bool
	held      string // path of heldFile; "" = a sealed tail stays
	// cut says how far a log that ends at last may be cut, at most to hi; nil = to hi.
	cut func(hi, last uint64) uint64
	// passed says up to where the machine and the followers have the log; nil = unknown.
	passed func() uint64

	syncing  *syncing
	ahead    func([]*raft.Log) bool         // says whether entries may be sent while they are synced; nil = never
	appended func(newest uint64, bytes int) // told of each append, before the library sends it; nil = nobody
}

func newEntryLog(store raft.LogStore, g *guard, b Bounds, stored func(time.Duration, int, int), size int64) (*entryLog, error) {
	first, err := store.FirstIndex()
	if err != nil {
		return nil, fmt.Errorf("first index of the log: %w", err)
	}
	last, err := store.LastIndex()
	if err != nil {
		return nil, fmt.Errorf("last index of the log: %w", err)
	}
	return &entryLog{
		store: store, guard: g, stored: stored, syncing: new(syncing),
		recent:  recent{maxEntries: b.CacheEntries, maxBytes: cmp.Or(b.CacheBytes, DefaultCacheBytes)},
		weights: newWeights(first, last, size),
	}, nil
}

// FirstIndex implements raft.LogStore.
func (e *entryLog) FirstIndex() (uint64, error) { return e.store.FirstIndex() }

// LastIndex implements raft.LogStore.
func (e *entryLog) LastIndex() (uint64, error) { return e.store.LastIndex() }

// IsMonotonic implements raft.MonotonicLogStore: raft-wal takes no gaps.
func (e *entryLog) IsMonotonic() bool { return true }

func logSum(l *raft.Log) uint32 {
	var head [17]byte
	binary.BigEndian.PutUint64(head[0:], l.Index)
	binary.BigEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	return crc32.Update(crc32.Update(0, castagnoli, head[:]), castagnoli, l.Data)
}

// GetLog implements raft.LogStore.
func (e *entryLog) GetLog(index uint64, l *raft.Log) error {
	if c := e.recent.get(index); c != nil {
		*l = *c
		return nil
	}
	err := e.read(index, l)
	if errors.Is(err, os.ErrClosed) {
		// raft-wal keeps the files of a reader open for one change of the log. Overtaken
		// by a new segment and then by a cut, it is told what is true now when it asks again.
		err = e.read(index, l)
	}
	switch {
	case errors.Is(err, raft.ErrLogNotFound), errors.Is(err, types.ErrClosed):
		return err
	case err != nil:
		return e.guard.stop(fmt.Errorf("%w: entry %d cannot be read: %w", ErrDamaged, index, err))
	case len(l.Extensions) < 4 || l.Index != index || binary.BigEndian.Uint32(l.Extensions) != logSum(l):
		return e.guard.stop(fmt.Errorf("%w: entry %d does not match its checksum", ErrDamaged, index))
	case len(l.Extensions) > 4:
		return e.guard.stop(version.Unknown("log entry %d: extensions", index))
	}
	l.Extensions = nil
	return nil
}

// read is the store's GetLog, whose decoder panics on some entries that are
// damaged.
func (e *entryLog) read(index uint64, l *raft.Log) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return e.store.GetLog(index, l)
}

// StoreLog implements raft.LogStore.
func (e *entryLog) StoreLog(l *raft.Log) error { return e.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. What a leader appends may be written and not
// synced yet on return: see syncing and Replica.ahead.
func (e *entryLog) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	if err := e.syncing.wait(); err != nil { // the time it takes is not this append's
		return fmt.Errorf("append to the log: %w", err)
	}
	start, stop := time.Now(), e.guard.watch("an append to the log")
	entries, size := len(logs), 0
	for _, l := range logs {
		size += len(l.Data)
	}
	durable := func(err error) {
		stop()
		switch {
		case err != nil:
			// The library has counted the append, and a kernel tells once of what it
			// could not write; opened again, the log ends with that once more.
			e.guard.fail(fmt.Errorf("%w: sync the log: %w", ErrStalled, err))
		case e.stored != nil:
			e.stored(time.Since(start), entries, size)
		}
	}
	failpoint.Hit("consensus.append.before")
	left, err := e.append(logs, durable)
	if err != nil {
		stop()
		return err
	}
	failpoint.Hit("consensus.append.after")
	e.truncated = false
	if e.passed != nil {
		e.recent.remove(0, max(e.passed(), 1)-1) // the next append names the term of that one
	}
	e.recent.add(logs)
	e.weights.add(logs)
	if e.appended != nil {
		e.appended(logs[len(logs)-1].Index, size)
	}
	if !left {
		durable(nil)
	}
	return nil
}

// append writes entries, each with its checksum. If left is true they are not synced yet:
// that goes on in the background, and durable is told how it ended.
func (e *entryLog) append(logs []*raft.Log, durable func(error)) (left bool, err error) {
	if err := e.closeGap(logs[0].Index); err != nil {
		return false, err
	}
	copies := make([]raft.Log, len(logs))
	sealed := make([]*raft.Log, len(logs))
	for i, l := range logs {
		copies[i] = *l
		copies[i].Extensions = binary.BigEndian.AppendUint32(nil, logSum(l))
		sealed[i] = &copies[i]
	}
	write := func() error { return e.store.StoreLogs(sealed) }
	if e.ahead != nil && e.ahead(logs) {
		left, err = e.syncing.behind(logs[0].Index, durable, write)
	} else {
		err = write()
	}
	if errors.Is(err, types.ErrSealed) && e.held != "" {
		if err = e.unseal(); err != nil {
			e.guard.fail(fmt.Errorf("%w: begin a new segment of the log: %w", ErrStalled, err)) // opened again, it goes on from heldFile
			return false, err
		}
		err = write()
	}
	if err != nil {
		if e.truncated {
			// The library now believes in a tail that is gone and would refuse
			// every later append; only reopening makes it look again.
			e.guard.fail(fmt.Errorf("%w: append after a truncation: %w", ErrStalled, err))
		}
		return false, fmt.Errorf("append to the log: %w", err)
	}
	return left, nil
}

// closeGap removes a log that ends below an installed snapshot once the entry
// after that snapshot comes: a crash, or an error that the library only logs,
// came between the two steps.
func (e *entryLog) closeGap(next uint64) error {
	meta := e.installed.Load()
	if meta == nil || next != meta.Index+1 {
		return nil
	}
	first, err := e.store.FirstIndex()
	if err != nil {
		return err
	}
	last, err := e.store.LastIndex()
	if err != nil || last == 0 || last >= meta.Index {
		return err
	}
	if err := e.remove(first, last); err != nil {
		// Refused that entry, the leader goes back through its log one by one, without a
		// pause, and sends a whole snapshot again: for each entry that comes.
		e.guard.fail(fmt.Errorf("%w: remove what the snapshot at %d replaced: %w", ErrStalled, meta.Index, err))
		return err
	}
	return nil
}

// DeleteRange implements raft.LogStore.
//
// After installing a snapshot the library removes the whole log of a
// monotonic store, also entries beyond the snapshot that this server has
// acknowledged, should an old InstallSnapshot arrive late. Raft's rule is
// applied here: if the log has the snapshot's last entry, what follows stays.
func (e *entryLog) DeleteRange(lo, hi uint64) error {
	last, err := e.store.LastIndex()
	if err != nil {
		return err
	}
	if hi < last && e.cut != nil { // behind a checkpoint; entries that came while it was made count
		if hi = e.cut(hi, last); hi < lo {
			return nil
		}
	}
	if meta := e.installed.Load(); meta != nil && lo <= meta.Index && meta.Index < hi && hi >= last {
		var l raft.Log
		if err := e.GetLog(meta.Index, &l); err == nil && l.Term == meta.Term {
			hi = meta.Index
		}
	}
	return e.remove(lo, hi)
}

func (e *entryLog) remove(lo, hi uint64) error {
	defer e.guard.watch("a truncation of the log")()
	last, err := e.store.LastIndex()
	if err != nil {
		return err
	}
	first, err := e.store.FirstIndex()
	if err != nil {
		return err
	}
	suffix := lo > first && hi >= last
	if suffix {
		failpoint.Hit("consensus.truncate.before")
	} else {
		failpoint.Hit("consensus.cut.before")
	}
	e.recent.remove(lo, hi)
	if err := e.store.DeleteRange(lo, hi); err != nil {
		err = fmt.Errorf("truncate the log: %w", err)
		if _, ofDisk := errors.AsType[syscall.Errno](err); ofDisk && hi >= last {
			// raft-wal's memory and its files may differ now. It takes the index that ends the
			// segment for written, or goes on appending to a segment that it has given up.
			e.guard.fail(fmt.Errorf("%w: %w", ErrStalled, err))
		}
		return err
	}
	e.weights.remove(lo, hi)
	if suffix {
		failpoint.Hit("consensus.truncate.after")
		e.truncated = true
	} else {
		failpoint.Hit("consensus.cut.after")
	}
	return nil
}

// stableStore is the library's StableStore (term and vote) under the guard.
type stableStore struct {
	raft.StableStore
	guard *guard
}

// Set implements raft.StableStore.
func (s stableStore) Set(key, val []byte) error {
	defer s.guard.watch("a write of the vote")()
	failpoint.Hit("consensus.vote.before")
	if err := s.StableStore.Set(key, val); err != nil {
		return s.guard.stop(fmt.Errorf("%w: write %s: %w", ErrStalled, key, err))
	}
	failpoint.Hit("consensus.vote.after")
	return nil
}

// SetUint64 implements raft.StableStore.
func (s stableStore) SetUint64(key []byte, val uint64) error {
	defer s.guard.watch("a write of the term")()
	failpoint.Hit("consensus.term.before")
	if err := s.StableStore.SetUint64(key, val); err != nil {
		return s.guard.stop(fmt.Errorf("%w: write %s: %w", ErrStalled, key, err))
	}
	failpoint.Hit("consensus.term.after")
	return nil
}
