package durable

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestRefusedHintIsIgnored(t *testing.T) {
	defer func() { syncFileRange = unix.SyncFileRange }()
	for errno, want := range map[error]error{
		unix.ENOSYS: nil, unix.EOPNOTSUPP: nil, unix.EPERM: nil, unix.EINVAL: nil, unix.ESPIPE: nil, unix.EINTR: nil,
		unix.EIO: unix.EIO, unix.ENOSPC: unix.ENOSPC, unix.EDQUOT: unix.EDQUOT,
	} {
		syncFileRange = func(int, int64, int64, int) error { return errno }
		f, err := os.Create(filepath.Join(t.TempDir(), "file"))
		if err != nil {
			t.Fatal(err)
		}
		w := NewWriter(f, nil)
		_, err = w.Write(make([]byte, Step+1))
		if err = errors.Join(err, w.Sync(), f.Close()); !errors.Is(err, want) {
			t.Errorf("sync_file_range returns %q: got %v, want %v", errno, err, want)
		}
	}
}
