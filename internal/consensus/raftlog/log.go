package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"

	"shardkv/internal/base/failpoint"
	"shardkv/internal/version"
)

// Log implements raft.LogStore and raft.StableStore. raft-wal checks nothing when it reads, so
// each entry carries a checksum of its index, term, type and data in Extensions.
type Log struct {
	Hooks

	wal    *wal.WAL
	files  *segmentFiles
	store  raft.LogStore // wal, unless a test wraps it
	syncer *syncer
	guard  *guard
	cache  cache
	sizes  *Sizes
	stored func(took time.Duration, entries, bytes int)
	held   string // path of heldFile

	installed atomic.Pointer[raft.SnapshotMeta] // the newest snapshot that replaced the state
	truncated bool                              // a suffix was removed and nothing appended since; main goroutine only
}

// Hooks connect the log to the parts that are built on it. They are set before the library
// starts, and each may be nil.
type Hooks struct {
	// CompactLimit returns how far a log that ends at last may be compacted, at most to hi.
	CompactLimit func(hi, last uint64) uint64
	// Consumed returns the index that the machine and all live followers have reached.
	Consumed func() uint64
	// Overlap reports whether entries may be replicated while they are being synced.
	Overlap func([]*raft.Log) bool
	// Appended is called after each append, before the library replicates it.
	Appended func(logs []*raft.Log, bytes int)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func newLog(store raft.LogStore, g *guard, c Config, size int64) (*Log, error) {
	first, err := store.FirstIndex()
	if err != nil {
		return nil, fmt.Errorf("first index of the log: %w", err)
	}
	last, err := store.LastIndex()
	if err != nil {
		return nil, fmt.Errorf("last index of the log: %w", err)
	}
	return &Log{
		store: store, guard: g, stored: c.Stored, syncer: new(syncer),
		cache: cache{maxEntries: c.CacheEntries, maxBytes: c.CacheBytes, pool: c.CachePool},
		sizes: newSizes(first, last, size),
	}, nil
}

// FirstIndex implements raft.LogStore.
func (e *Log) FirstIndex() (uint64, error) { return e.store.FirstIndex() }

// LastIndex implements raft.LogStore.
func (e *Log) LastIndex() (uint64, error) { return e.store.LastIndex() }

// IsMonotonic implements raft.MonotonicLogStore: raft-wal takes no gaps.
func (e *Log) IsMonotonic() bool { return true }

// SetInstalled records that a snapshot has replaced the state up to an entry.
func (e *Log) SetInstalled(index, term uint64) {
	e.installed.Store(&raft.SnapshotMeta{Index: index, Term: term})
}

// WaitDurable waits until a written entry is synced.
func (e *Log) WaitDurable(index uint64) error { return e.syncer.waitFor(index) }

// Durable returns how far the log is synced, given that it is written up to index.
func (e *Log) Durable(index uint64) uint64 { return e.syncer.durable(index) }

// Sizes returns the estimates of the entries' sizes.
func (e *Log) Sizes() *Sizes { return e.sizes }

// ShrinkCache frees the cache of an idle log.
func (e *Log) ShrinkCache() { e.cache.shrink() }

func logSum(l *raft.Log) uint32 {
	var head [17]byte
	binary.BigEndian.PutUint64(head[0:], l.Index)
	binary.BigEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	return crc32.Update(crc32.Update(0, castagnoli, head[:]), castagnoli, l.Data)
}

// GetLog implements raft.LogStore.
func (e *Log) GetLog(index uint64, l *raft.Log) error {
	if c := e.cache.get(index); c != nil {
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

// Peek reads an entry without checking it. Unlike GetLog it never fails the replica.
func (e *Log) Peek(index uint64, l *raft.Log) error { return e.read(index, l) }

// read is the store's GetLog, whose decoder panics on some entries that are
// damaged.
func (e *Log) read(index uint64, l *raft.Log) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return e.store.GetLog(index, l)
}

// StoreLog implements raft.LogStore.
func (e *Log) StoreLog(l *raft.Log) error { return e.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. If Overlap allows it, it returns before the sync ends.
func (e *Log) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	if err := e.syncer.wait(); err != nil { // the time it takes is not this append's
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
	async, err := e.append(logs, durable)
	if err != nil {
		stop()
		return err
	}
	failpoint.Hit("consensus.append.after")
	e.truncated = false
	if e.Consumed != nil {
		e.cache.remove(0, max(e.Consumed(), 1)-1) // the next append names the term of that one
	}
	e.cache.add(logs)
	e.sizes.add(logs)
	if e.Appended != nil {
		e.Appended(logs, size)
	}
	if !async {
		durable(nil)
	}
	return nil
}

// append writes entries with their checksums. If async is true, their sync continues in the
// background and reports to durable.
func (e *Log) append(logs []*raft.Log, durable func(error)) (async bool, err error) {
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
	if e.Overlap != nil && e.Overlap(logs) {
		async, err = e.syncer.writeAsync(logs[0].Index, durable, write)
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
	return async, nil
}

// closeGap removes a log that ends below an installed snapshot once the entry
// after that snapshot comes: a crash, or an error that the library only logs,
// came between the two steps.
func (e *Log) closeGap(next uint64) error {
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
func (e *Log) DeleteRange(lo, hi uint64) error {
	last, err := e.store.LastIndex()
	if err != nil {
		return err
	}
	if hi < last && e.CompactLimit != nil { // behind a checkpoint; entries that came while it was made count
		if hi = e.CompactLimit(hi, last); hi < lo {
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

func (e *Log) remove(lo, hi uint64) error {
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
	e.cache.remove(lo, hi)
	if err := e.store.DeleteRange(lo, hi); err != nil {
		err = fmt.Errorf("truncate the log: %w", err)
		if _, ofDisk := errors.AsType[syscall.Errno](err); ofDisk && hi >= last {
			// raft-wal's memory and its files may differ now. It takes the index that ends the
			// segment for written, or goes on appending to a segment that it has given up.
			e.guard.fail(fmt.Errorf("%w: %w", ErrStalled, err))
		}
		return err
	}
	e.sizes.remove(lo, hi)
	if suffix {
		failpoint.Hit("consensus.truncate.after")
		e.truncated = true
	} else {
		failpoint.Hit("consensus.cut.after")
	}
	return nil
}
