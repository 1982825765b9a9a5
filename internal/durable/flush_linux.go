package durable

import (
	"os"
	"syscall"
)

// flush hands what was written of a file to the disk, once that has done what it got before,
// and may wait for it. That does not make it durable: neither the file's blocks nor what the
// disk keeps in memory are synced.
func flush(f *os.File, wait bool) error {
	const waitBefore, write, waitAfter = 1, 2, 4 // sync_file_range(2)
	flags := waitBefore | write
	if wait {
		flags |= waitAfter
	}
	return os.NewSyscallError("sync_file_range", syscall.SyncFileRange(int(f.Fd()), 0, 0, flags))
}
