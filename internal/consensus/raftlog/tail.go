package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"shardkv/internal/version"
)

const (
	// Of raft-wal's segment files: a header, then frames of a header each (type,
	// three zeros, length or checksum) and a payload padded to its size. An append
	// is entries, an index if it fills the segment, and a commit with the CRC-32C of
	// all since the commit before.
	segmentHeader    = 32
	frameHeader      = 8
	segmentVersionAt = 7 // offset of the format version, which is 0
	// tailSearch bounds the bytes that are looked at in search of a whole append.
	tailSearch = 256 << 20
)

// checkTail finds damage in the segment that is appended to, if there is one.
// raft-wal ends the log at the first frame that makes no sense, since a crash may
// have torn the last append, and drops what follows. But an append below the mark was
// not torn, nor was one with a whole append behind it: there the disk has changed
// what was acknowledged. The last whole append is made durable again, see writeAgain. What
// is torn is cleared: an index among it would end the segment, though it is not whole.
func checkTail(dir string, state types.PersistentState) error {
	n := len(state.Segments)
	if n == 0 || !state.Segments[n-1].SealTime.IsZero() {
		return nil
	}
	path := filepath.Join(dir, segment.FileName(state.Segments[n-1]))
	b, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	synced, err := readMark(path)
	if err != nil {
		return err
	}
	used, size := len(trimZeros(b)), int(state.Segments[n-1].SizeLimit)
	last, at, damaged := tailDamage(b)
	switch {
	case len(b) < size && used > 0:
		return fmt.Errorf("%w: %s was made with %d bytes and has %d", ErrDamaged, path, size, len(b))
	case damaged:
		return fmt.Errorf("%w: %s: the append at byte %d does not match its checksum", ErrDamaged, path, at)
	case at < synced:
		return fmt.Errorf("%w: %s was synced up to byte %d and is whole up to %d", ErrDamaged, path, synced, at)
	case len(b) < size: // a crash came before or while it was made: raft-wal makes it anew
		return removeIfExists(path, nil)
	}
	end := max(at, used)
	clear(b[at:end])
	if err := writeAgain(path, b[last:end], int64(last)); err != nil {
		return err
	}
	return writeMark(path, at)
}

// trimZeros is bytes.TrimRight, which would go through megabytes of an unused segment byte by byte.
func trimZeros(b []byte) []byte {
	var page [4 << 10]byte
	for bytes.HasSuffix(b, page[:]) {
		b = b[:len(b)-len(page)]
	}
	return bytes.TrimRight(b, "\x00")
}

// writeAgain rewrites and syncs bytes that the file already has. After a kill or a failed sync
// they may be in the page cache only, and even be marked clean there.
func writeAgain(path string, b []byte, at int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(b, at); err == nil {
		err = datasync(f)
	}
	return errors.Join(err, f.Close())
}

// tailDamage returns where the last of the whole appends begins, and where it
// ends: there begins one that is torn, or damaged. An append that was torn and
// holds the bytes of such a file may be taken for a damaged one.
func tailDamage(b []byte) (last, at int, damaged bool) {
	end, _, whole := wholeAppend(b, 0, segmentHeader)
	for whole {
		last, at = at, end
		end, _, whole = wholeAppend(b, at, at)
	}
	searched := 0
	for c := max(at, segmentHeader); c+frameHeader <= len(b) && searched < tailSearch; c += frameHeader {
		if b[c] != segment.FrameEntry {
			continue
		}
		_, read, whole := wholeAppend(b, c, c)
		if whole {
			return last, at, true
		}
		searched += read
	}
	return last, at, false
}

// wholeAppend walks the frames from at to the next commit, behind which is end (0
// if the walk does not get there), and says whether its sum over b[from:] is right.
// read is how many bytes it has looked at.
func wholeAppend(b []byte, from, at int) (end, read int, whole bool) {
	for ; at+frameHeader <= len(b); read += frameHeader {
		head := binary.LittleEndian.Uint32(b[at:]) // the type, and zeros
		n := binary.LittleEndian.Uint32(b[at+4:])
		switch head {
		case uint32(segment.FrameEntry), uint32(segment.FrameIndex):
			at += frameHeader + (int(n)+frameHeader-1)/frameHeader*frameHeader
		case uint32(segment.FrameCommit):
			return at + frameHeader, read + at - from, crc32.Checksum(b[from:at], castagnoli) == n
		default:
			return 0, read, false
		}
	}
	return 0, read, false
}

// checkSegmentFormat returns version.ErrUnknown for a segment of a newer raft-wal,
// which this one would call corrupt. The checksum of the first append covers the header.
func checkSegmentFormat(dir string, info types.SegmentInfo) error {
	path := filepath.Join(dir, segment.FileName(info))
	if info.Codec != wal.CodecBinaryV1 {
		return version.Unknown("%s: codec %d", path, info.Codec)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil // reported by whoever needs the file
	}
	defer f.Close()
	var v [1]byte
	if _, err := f.ReadAt(v[:], segmentVersionAt); err != nil || v[0] == 0 {
		return nil
	}
	b, err := io.ReadAll(f)
	if _, _, whole := wholeAppend(b, 0, segmentHeader); whole {
		return version.Unknown("%s: format version %d", path, v[0])
	}
	return err
}
