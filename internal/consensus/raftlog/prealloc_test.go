package raftlog

import (
	"cmp"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft-wal/types"
)

// refusingFS creates files as raft-wal does when fallocate fails.
type refusingFS struct {
	types.VFS
	errno syscall.Errno
}

func (r refusingFS) Create(dir, name string, _ uint64) (types.WritableFile, error) {
	return nil, cmp.Or(os.WriteFile(filepath.Join(dir, name), nil, 0o600), error(r.errno))
}

// If this fails, no replica opens in a sandbox without fallocate, or a full disk goes unnoticed.
func TestRefusedPreallocation(t *testing.T) {
	for errno, ignored := range map[syscall.Errno]bool{
		syscall.ENOSYS: true, syscall.EOPNOTSUPP: true, syscall.EINVAL: true, syscall.EPERM: true,
		syscall.ENOSPC: false, syscall.EIO: false,
	} {
		dir := t.TempDir()
		err := reserve(refusingFS{errno: errno}, filepath.Join(dir, "1.wal"), testSegment)
		if (err == nil) != ignored || ignored && dirBytes(dir) != testSegment {
			t.Errorf("%v: %d bytes, %v", errno, dirBytes(dir), err)
		}
	}
}
