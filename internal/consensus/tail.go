package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

const (
	// Of raft-wal's segment files: a header, then frames of a header each (type,
	// three zeros, length or checksum) and a payload padded to its size. An append
	// is entries, an index if it fills the segment, and a commit with the CRC-32C of
	// all since the commit before.
	segmentHeader = 32
	frameHeader   = 8
	// tailSearch bounds the bytes that are summed up in search of a whole append.
	tailSearch = 256 << 20
)

// checkTail finds damage in the segment that is appended to, if there is one.
// raft-wal ends the log at the first frame that makes no sense, since a crash may
// have torn the last append, and drops what follows. But nothing is appended
// behind a torn one: where a whole append follows, the disk has changed what
// was acknowledged. The last whole one is made durable again, see writeAgain. What
// is torn is cleared: an index among it would end the segment, though it is not whole.
func checkTail(dir string, state types.PersistentState) error {
	n := len(state.Segments)
	if n == 0 || !state.Segments[n-1].SealTime.IsZero() {
		return nil
	}
	path := filepath.Join(dir, segment.FileName(state.Segments[n-1]))
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) { // a crash came before it was made
		return nil
	}
	if err != nil {
		return err
	}
	used := len(trimZeros(b))
	if limit := state.Segments[n-1].SizeLimit; len(b) < int(limit) && used > 0 {
		return fmt.Errorf("%w: %s was made with %d bytes and has %d", ErrDamaged, path, limit, len(b))
	}
	last, at, damaged := tailDamage(b)
	if damaged {
		return fmt.Errorf("%w: %s: the append at byte %d does not match its checksum", ErrDamaged, path, at)
	}
	end := max(at, used)
	clear(b[at:end])
	return writeAgain(path, b[last:end], int64(last))
}

// trimZeros is bytes.TrimRight, which would go through megabytes of an unused segment byte by byte.
func trimZeros(b []byte) []byte {
	var page [4 << 10]byte
	for bytes.HasSuffix(b, page[:]) {
		b = b[:len(b)-len(page)]
	}
	return bytes.TrimRight(b, "\x00")
}

// writeAgain writes what the file has at an offset, and syncs it. If a process is
// killed while it syncs an append, or the sync fails, the kernel may have it and
// the disk not; the library would take it for durable, and a kernel that has told
// of the failure too.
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
	end, whole := wholeAppend(b, 0, segmentHeader)
	for whole {
		last, at = at, end
		end, whole = wholeAppend(b, at, at)
	}
	summed := 0
	for c := max(at, segmentHeader); c+frameHeader <= len(b) && summed < tailSearch; c += frameHeader {
		if b[c] != segment.FrameEntry {
			continue
		}
		end, whole := wholeAppend(b, c, c)
		if whole {
			return last, at, true
		}
		summed += max(0, end-c)
	}
	return last, at, false
}

// wholeAppend walks the frames from at to the next commit, behind which is end (0
// if the walk does not get there), and says whether its sum over b[from:] is right.
func wholeAppend(b []byte, from, at int) (end int, whole bool) {
	for at+frameHeader <= len(b) {
		head := binary.LittleEndian.Uint32(b[at:]) // the type, and zeros
		n := binary.LittleEndian.Uint32(b[at+4:])
		switch head {
		case uint32(segment.FrameEntry), uint32(segment.FrameIndex):
			at += frameHeader + (int(n)+frameHeader-1)/frameHeader*frameHeader
		case uint32(segment.FrameCommit):
			return at + frameHeader, crc32.Checksum(b[from:at], castagnoli) == n
		default:
			return 0, false
		}
	}
	return 0, false
}
