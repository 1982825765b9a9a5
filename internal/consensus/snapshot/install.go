package snapshot

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"shardkv/internal/consensus/raftlog"
	"shardkv/internal/durable"
	"shardkv/internal/failpoint"
	"shardkv/internal/version"
)

// Restore installs the received snapshot that Open returned last.
func (s *Store) Restore(from io.Reader) error {
	rec := s.waiting.Swap(nil)
	if rec == nil {
		return errors.New("restore of a snapshot that was not received")
	}
	return s.installReceived(*rec, from)
}

// installReceived installs a snapshot unless the machine has it, and removes its files. After a
// crash at any point, Open runs it again.
func (s *Store) installReceived(rec record, from io.Reader) error {
	s.install.Lock()
	defer s.install.Unlock()
	start := time.Now()
	if s.c.Machine.Meta().Index < rec.index {
		failpoint.Hit("consensus.install.before")
		if err := s.c.Machine.Install(bufio.NewReaderSize(from, installBuffer)); err != nil {
			if !errors.Is(err, version.ErrUnknown) { // else it stays for a newer release
				err = errors.Join(err, s.reject(rec))
			}
			return fmt.Errorf("install snapshot at %d: %w", rec.index, err)
		}
		failpoint.Hit("consensus.install.after")
	}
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
	if err := s.removeReceived(); err != nil {
		return err
	}
	failpoint.Hit("consensus.forget.after")
	if s.c.Installed != nil {
		s.c.Installed(time.Since(start), rec.size)
	}
	s.c.Logger.LogAttrs(context.Background(), slog.LevelInfo, "snapshot installed",
		slog.Uint64("index", rec.index), slog.Int64("bytes", rec.size), slog.Duration("took", time.Since(start)))
	return nil
}

// reject removes a snapshot that the machine refused, which would otherwise fail every start.
// It stays if the replica is stopping or the machine has failed: the machine may turn out to
// have installed it, and then the floor still has to be raised.
func (s *Store) reject(rec record) error {
	if full := s.Room(rec.size); full != nil { // all groups of the node are short
		return errors.Join(full, s.removeReceived())
	}
	if s.c.Machine.Down() {
		return nil
	}
	if m, err := s.c.Machine.Checkpoint(); err != nil || m.Index >= rec.index {
		return err
	}
	return s.removeReceived()
}

// removeReceived removes a received snapshot. The meta file goes first, as it marks the data
// valid.
func (s *Store) removeReceived() error {
	for _, name := range []string{receivedMeta, receivedData} {
		if err := durable.Remove(s.path(name), time.Sleep); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		if err := durable.Sync(s.c.Dir); err != nil {
			return err
		}
	}
	return nil
}

// resume, before the library starts, finishes an installation that a crash cut
// off and removes leftovers. A received file that is damaged is dropped: no
// reply was sent for it, the leader sends another.
func (s *Store) resume() error {
	leftovers, _ := filepath.Glob(s.path("export-*"))
	for _, name := range leftovers {
		if err := os.Remove(name); err != nil {
			return err
		}
	}
	rec, err := readRecord(s.path(receivedMeta))
	if err == nil && rec.index == 0 {
		return s.removeReceived()
	}
	if err == nil {
		err = s.checkReceived(rec)
	}
	if errors.Is(err, raftlog.ErrDamaged) || errors.Is(err, os.ErrNotExist) {
		s.c.Logger.Warn("received snapshot is damaged, dropped", "reason", err)
		return s.removeReceived()
	}
	if err != nil {
		return err
	}
	f, err := os.Open(s.path(receivedData))
	if err != nil {
		return err
	}
	defer f.Close()
	return s.installReceived(rec, f)
}

func (s *Store) checkReceived(rec record) error {
	if _, err := DecodeMembership(rec.membership); errors.Is(err, version.ErrUnknown) {
		return err
	}
	f, err := os.Open(s.path(receivedData))
	if err != nil {
		return err
	}
	defer f.Close()
	sum := crc32.New(castagnoli)
	n, err := io.Copy(sum, f)
	if err != nil {
		return err
	}
	if n != rec.size || sum.Sum32() != rec.sum {
		return fmt.Errorf("%w: received snapshot does not match its checksum", raftlog.ErrDamaged)
	}
	return nil
}
