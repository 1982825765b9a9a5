package snapshot

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"shardkv/internal/base/durable"
	"shardkv/internal/consensus/raftlog"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

const (
	floorFile    = "floor"
	receivedMeta = "received.meta"
	receivedData = "received.data"

	recordVersion = 1
)

// record is the content of the floor file and of the intent to install a snapshot.
type record struct {
	index, term uint64

	// Only releases up to 0.3.0 set these.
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
		return record{}, fmt.Errorf("%w: %w", raftlog.ErrDamaged, err)
	case err != nil:
		return record{}, err
	}
	rec, err := decodeRecord(b)
	if err != nil && len(b) > 0 { // four zero bytes pass for an empty file with its checksum
		return record{}, version.Unknown("%s: %v", path, err)
	}
	if err != nil {
		return record{}, fmt.Errorf("%w: %s: %w", raftlog.ErrDamaged, path, err)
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

// Untouched reports whether a replica's directory never had a checkpoint or a snapshot.
func Untouched(dir string) (bool, error) {
	for _, name := range []string{floorFile, receivedMeta} {
		if _, err := os.Stat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
	}
	return true, nil
}
