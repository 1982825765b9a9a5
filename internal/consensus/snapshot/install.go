package snapshot

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"shardkv/internal/base/durable"
	"shardkv/internal/base/failpoint"
	"shardkv/internal/consensus/raftlog"
)

var errNotReceived = errors.New("no snapshot is being received")

// Restore installs the snapshot that is being received, unless the machine has it.
//
// It first records the intent. Without that, a machine that is beyond both log and floor after a
// crash would look like a log that has lost entries. The record stays after an error, since a
// machine that has failed may turn out to have the new state.
func (s *Store) Restore() error {
	in := s.incoming.Load()
	if in == nil {
		return errNotReceived
	}
	s.install.Lock()
	defer s.install.Unlock()
	rec := record{index: in.meta.Index, term: in.meta.Term}
	failpoint.Hit("consensus.received.before")
	if err := writeRecord(s.path(receivedMeta), rec); err != nil {
		return err
	}
	failpoint.Hit("consensus.install.before")
	if err := s.makeDurable(in); err != nil {
		return fmt.Errorf("install snapshot at %d: %w", rec.index, err)
	}
	failpoint.Hit("consensus.install.after")
	if err := s.finish(rec); err != nil {
		return err
	}
	s.overruns.Store(0)
	took := time.Since(in.began)
	if s.c.Installed != nil {
		s.c.Installed(took, in.read)
	}
	s.c.Logger.Info("snapshot installed", "index", rec.index, "bytes", in.read, "took", took)
	return nil
}

// makeDurable brings the machine's durable state up to the snapshot.
func (s *Store) makeDurable(in *incoming) error {
	if s.c.Machine.Meta().Index < in.meta.Index {
		return s.c.Machine.Install(in)
	}
	_, err := s.c.Machine.Checkpoint()
	return err
}

// finish raises the floor to a snapshot that the machine has, and removes the intent.
func (s *Store) finish(rec record) error {
	m := s.c.Machine.Meta()
	if m.Index < rec.index {
		return fmt.Errorf("%w: machine stands at %d after the snapshot at %d was installed", raftlog.ErrDataLoss, m.Index, rec.index)
	}
	if err := s.raiseFloor(record{index: rec.index, term: rec.term}); err != nil && !errors.Is(err, errOlder) {
		return err
	}
	s.c.Log.SetInstalled(rec.index, rec.term)
	s.c.Machine.Publish(m)
	failpoint.Hit("consensus.forget.before")
	if err := s.removeLeftovers(); err != nil {
		return err
	}
	failpoint.Hit("consensus.forget.after")
	return nil
}

// removeLeftovers removes the intent, and the files in which releases up to 0.3.0 kept snapshots.
func (s *Store) removeLeftovers() error {
	exports, _ := filepath.Glob(s.path("export-*"))
	for _, path := range append(exports, s.path(receivedMeta), s.path(receivedData)) {
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return durable.Sync(s.c.Dir)
}

// resume finishes an installation that a crash cut off, if the machine has the new state.
// Otherwise the snapshot was never acknowledged, and the leader sends another.
func (s *Store) resume() error {
	rec, err := readRecord(s.path(receivedMeta))
	switch {
	case errors.Is(err, raftlog.ErrDamaged):
		s.c.Logger.Warn("the record of a received snapshot is damaged, dropped", "reason", err)
	case err != nil:
		return err
	case rec.index > 0 && s.c.Machine.Meta().Index >= rec.index:
		return s.finish(rec)
	}
	return s.removeLeftovers()
}
