package consensus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/hashicorp/raft"

	"shardkv/internal/consensus/raftlog"
)

// StoredLog is the log of a replica that does not run.
type StoredLog struct {
	lock *os.File
	log  *raftlog.Log
}

// OpenLog opens the log in a replica's directory, unless the replica runs.
func OpenLog(dir string) (*StoredLog, error) {
	lock, err := Lock(dir)
	if err != nil {
		return nil, err
	}
	log, err := raftlog.Open(raftlog.Config{
		Dir: dir, SegmentBytes: defaultSegmentBytes, Stall: never, Fail: func(error) {}, Logger: newLogger(slog.New(slog.DiscardHandler)),
	})
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return &StoredLog{lock, log}, nil
}

// Replay calls apply with each command after a machine's last entry, committed or not.
func (s *StoredLog) Replay(ctx context.Context, after Meta, apply func(command []byte) error) error {
	var l raft.Log
	if s.log.GetLog(after.Index, &l) == nil && l.Term != after.Term {
		return nil // A snapshot has replaced this log.
	}
	last, err := s.log.LastIndex()
	for i := after.Index + 1; err == nil && i <= last; i++ {
		if err = errors.Join(ctx.Err(), s.replay(i, apply)); err != nil {
			return fmt.Errorf("log entry %d: %w", i, err)
		}
	}
	return err
}

func (s *StoredLog) replay(index uint64, apply func(command []byte) error) error {
	var l raft.Log
	if err := s.log.GetLog(index, &l); err != nil || l.Type != raft.LogCommand {
		return err
	}
	kind, data, err := unseal(l.Data)
	if err != nil || kind != Command {
		return err
	}
	return apply(data)
}

// Close closes the log and unlocks its directory.
func (s *StoredLog) Close() error { return errors.Join(s.log.Close(), s.lock.Close()) }
