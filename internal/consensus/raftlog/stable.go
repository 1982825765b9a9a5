package raftlog

import (
	"fmt"

	"shardkv/internal/base/failpoint"
)

// Get implements raft.StableStore.
func (e *Log) Get(key []byte) ([]byte, error) { return e.wal.Get(key) }

// GetUint64 implements raft.StableStore.
func (e *Log) GetUint64(key []byte) (uint64, error) { return e.wal.GetUint64(key) }

// Set implements raft.StableStore.
func (e *Log) Set(key, val []byte) error {
	defer e.guard.watch("a write of the vote")()
	failpoint.Hit("consensus.vote.before")
	if err := e.wal.Set(key, val); err != nil {
		return e.guard.stop(fmt.Errorf("%w: write %s: %w", ErrStalled, key, err))
	}
	failpoint.Hit("consensus.vote.after")
	return nil
}

// SetUint64 implements raft.StableStore.
func (e *Log) SetUint64(key []byte, val uint64) error {
	defer e.guard.watch("a write of the term")()
	failpoint.Hit("consensus.term.before")
	if err := e.wal.SetUint64(key, val); err != nil {
		return e.guard.stop(fmt.Errorf("%w: write %s: %w", ErrStalled, key, err))
	}
	failpoint.Hit("consensus.term.after")
	return nil
}
