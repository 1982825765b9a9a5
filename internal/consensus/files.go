package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"shardkv/internal/durable"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

const (
	lockFile     = "lock"
	floorFile    = "floor"
	receivedMeta = "received.meta"
	receivedData = "received.data"
	logDir       = "log"

	recordVersion = 1
)

// record is the head of a small file: which point of the log it speaks of.
type record struct {
	index, term     uint64
	membership      []byte
	membershipIndex uint64
	size            int64  // of the data file beside it
	sum             uint32 // CRC-32C of that
}

func (r record) encode() []byte {
	b := []byte{recordVersion}
	b = binary.BigEndian.AppendUint64(b, r.index)
	b = binary.BigEndian.AppendUint64(b, r.term)
	b = wire.AppendBytes(b, r.membership)
	b = binary.BigEndian.AppendUint64(b, r.membershipIndex)
	b = binary.BigEndian.AppendUint64(b, uint64(r.size))
	return binary.BigEndian.AppendUint32(b, r.sum)
}

func decodeRecord(b []byte) (record, error) {
	r := wire.NewReader(b)
	r.Version(recordVersion, "record")
	rec := record{index: r.Uint64(), term: r.Uint64(), membership: r.Bytes()}
	rec.membershipIndex, rec.size, rec.sum = r.Uint64(), int64(r.Uint64()), r.Uint32()
	return rec, r.Close()
}

// readRecord returns the zero record if there is no file.
func readRecord(path string) (record, error) {
	b, err := durable.ReadSealed(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return record{}, nil
	case errors.Is(err, durable.ErrDamaged):
		return record{}, fmt.Errorf("%w: %w", ErrDamaged, err)
	case err != nil:
		return record{}, err
	}
	rec, err := decodeRecord(b)
	if err != nil && len(b) > 0 { // four zero bytes pass for an empty file with its checksum
		return record{}, version.Unknown("%s: %v", path, err)
	}
	if err != nil {
		return record{}, fmt.Errorf("%w: %s: %w", ErrDamaged, path, err)
	}
	return rec, nil
}

// writeRecord replaces the file atomically and durably.
func writeRecord(path string, rec record) error {
	if err := durable.WriteSealed(path, rec.encode()); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// Untouched says whether a replica's directory never had a term or an entry of a
// log, as far as can be told; damage is none of it.
func Untouched(dir string) (bool, error) {
	for _, name := range []string{floorFile, receivedMeta, heldFile} {
		if _, err := os.Stat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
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

// takeLock keeps a second replica out of dir: raft-wal would wait for ever.
func takeLock(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("%s is in use by another replica: %w", dir, err)
	}
	return f, nil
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
