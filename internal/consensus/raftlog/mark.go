package raftlog

import (
	"encoding/binary"
	"os"
	"path/filepath"

	"shardkv/internal/base/durable"
	"shardkv/internal/version"
)

const markFile = "synced"

// syncMark says up to which byte the newest segment is durable. The segment cannot say so
// itself: last appends that were damaged after their sync look torn, and would be dropped
// though they were acknowledged (Alagappan et al., "Protocol-Aware Recovery for
// Consensus-Based Storage", FAST 2018).
//
// The file is written after each sync, and itself synced only when it is closed. So it is
// exact after a kill, unless the disk refused it, and behind or unreadable after a power
// cut, but never ahead: a segment only grows, and its name is not used again.
type syncMark struct {
	file   *os.File
	record []byte // the end, the segment's name, and the seal
}

func openMark(dir string) (*syncMark, error) {
	f, err := os.OpenFile(filepath.Join(dir, markFile), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	return &syncMark{file: f}, nil
}

// set notes that the segment at path is durable up to end. If the disk refuses that, the
// mark of before is still true.
func (m *syncMark) set(path string, end int64) {
	first := m.record == nil
	b := append(binary.BigEndian.AppendUint64(m.record[:0], uint64(end)), filepath.Base(path)...)
	m.record = durable.Seal(b)
	_, _ = m.file.WriteAt(m.record, 0)
	if first { // a file that damage has made longer would never be read again
		_ = m.file.Truncate(int64(len(m.record)))
	}
}

func (m *syncMark) close() error {
	_ = datasync(m.file) // as in set
	return m.file.Close()
}

// writeMark is set for a log that is not open yet.
func writeMark(path string, end int) error {
	m, err := openMark(filepath.Dir(path))
	if err != nil {
		return err
	}
	m.set(path, int64(end))
	return m.file.Close()
}

// readMark returns up to which byte the segment at path was durable, 0 if that is not known.
func readMark(path string) (end int, err error) {
	const endBytes = 8
	file, name := filepath.Join(filepath.Dir(path), markFile), filepath.Base(path)
	b, err := durable.ReadSealed(file)
	switch {
	case err != nil || len(b) == 0:
		return 0, nil
	case len(b) != endBytes+len(name): // it has no version, but all segment names are of one length
		return 0, version.Unknown("%s: a record of %d bytes", file, len(b))
	case string(b[endBytes:]) != name:
		return 0, nil
	}
	return int(binary.BigEndian.Uint64(b)), nil
}
