package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"

	"shardkv/internal/base/durable"
	"shardkv/internal/base/fairshare"
)

const logDir = "log"

// Config describes a log.
type Config struct {
	Dir          string // the replica's directory, which the caller has locked
	SegmentBytes int
	CacheEntries int
	CacheBytes   int64
	CachePool    fairshare.Pool                               // may lower CacheBytes
	Stall        time.Duration                                // a write that takes longer fails the replica
	SlowWrite    time.Duration                                // if the meta file takes longer, terms are reserved; 0: never
	Fail         func(error)                                  // fails the replica; it must not block
	Stored       func(took time.Duration, entries, bytes int) // called for each durable append; may be nil
	Logger       hclog.Logger

	// Tests inject faults here.
	WrapStore       func(raft.LogStore) raft.LogStore
	BeforeSync      func() error
	BeforeMetaWrite func()
}

// Open checks and opens the log, or creates it. It returns ErrDamaged for files that do not
// match their checksums, and version.ErrUnknown for those of a newer release.
func Open(c Config) (_ *Log, err error) {
	dir, held := filepath.Join(c.Dir, logDir), filepath.Join(c.Dir, heldFile)
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	meta, err := checkLog(dir)
	if err != nil {
		return nil, err
	}
	w, files, err := openLog(dir, c, meta)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, w.Close(), files.close())
		}
	}()
	var store raft.LogStore = w
	if c.WrapStore != nil {
		store = c.WrapStore(w)
	}
	files.beforeSync = c.BeforeSync
	meta.beforeWrite = c.BeforeMetaWrite
	meta.terms.slowWrite = c.SlowWrite
	if err := restoreHeld(store, held); err != nil {
		return nil, err
	}
	e, err := newLog(store, &guard{fail: c.Fail, stall: c.Stall}, c, dirBytes(dir))
	if err != nil {
		return nil, err
	}
	e.wal, e.files, e.syncer, e.held = w, files, files.syncer, held
	return e, nil
}

// Arm is called once the library runs. From then on, an error that would make the library
// panic fails the replica and ends the calling goroutine instead.
func (e *Log) Arm() { e.guard.armed.Store(true) }

// Close waits for the last sync and closes the files. Nobody may read the log meanwhile.
func (e *Log) Close() error { return errors.Join(e.wal.Close(), e.files.close()) }

// checkLog verifies the files before raft-wal trusts them. Segments without a meta file are
// damage; a directory with neither is a new log.
func checkLog(dir string) (*metaStore, error) {
	meta, found, err := openMeta(dir)
	if err != nil {
		return nil, err
	}
	if found {
		for _, info := range meta.now.Load().Log.Segments {
			if err := checkSegmentFormat(dir, info); err != nil {
				return nil, err
			}
		}
		return meta, checkTail(dir, meta.now.Load().Log)
	}
	if _, err := os.Stat(filepath.Join(dir, olderMeta)); err == nil {
		// Not damage: what is whole must not be made anew, on all replicas perhaps.
		return nil, fmt.Errorf("consensus: %s was written by an older version of shardkv: run that one, or remove this replica while a majority of the others is whole", dir)
	}
	segments, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	if err == nil && len(segments) > 0 {
		err = fmt.Errorf("%w: %s is missing from %s", ErrDamaged, metaFile, dir)
	}
	return meta, err
}

// openLog opens the log, to be closed before its files. What the library calls
// corrupt is damage, and so is a segment that is gone.
func openLog(dir string, c Config, meta *metaStore) (*wal.WAL, *segmentFiles, error) {
	files, err := openSegmentFiles(dir, c.SegmentBytes, c.Logger)
	if err != nil {
		return nil, nil, err
	}
	meta.wait = files.syncer.wait
	log, err := wal.Open(dir, wal.WithSegmentSize(c.SegmentBytes), wal.WithLogger(c.Logger),
		wal.WithSegmentFiler(filer{segment.NewFiler(dir, files)}), wal.WithMetaStore(meta))
	if errors.Is(err, wal.ErrCorrupt) || errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if err != nil {
		return nil, nil, errors.Join(err, files.close())
	}
	return log, files, nil
}

// Untouched reports whether the log in a replica's directory never had a term or an entry.
func Untouched(dir string) (bool, error) {
	if _, err := os.Stat(filepath.Join(dir, heldFile)); !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	meta, found, err := openMeta(filepath.Join(dir, logDir))
	if err != nil {
		return false, err
	}
	m := meta.now.Load()
	for _, v := range m.Stable {
		if len(bytes.Trim(v, "\x00")) > 0 { // the library starts at term 0
			return false, nil
		}
	}
	segments, err := filepath.Glob(filepath.Join(dir, logDir, "*.wal"))
	if err != nil || !found && len(segments) > 0 {
		return false, err
	}
	for _, path := range segments {
		b, err := os.ReadFile(path)
		if err != nil || len(bytes.Trim(b, "\x00")) > 0 {
			return false, err
		}
	}
	return true, nil
}

// dirBytes is the size of the files in dir, 0 if it cannot be read.
func dirBytes(dir string) (n int64) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return 0
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			n += info.Size()
		}
	}
	return n
}
