package durable

import (
	"fmt"
	"syscall"
)

// Space returns the bytes that this process may still use on the file system
// of dir, and the size of that file system.
func Space(dir string) (free, total int64, err error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		return 0, 0, fmt.Errorf("free space of %s: %w", dir, err)
	}
	free, total = spaceOf(&st)
	return free, total, nil
}

// Usage returns the used and the available bytes of the file system of dir, as df does.
func Usage(dir string) (used, free int64, err error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		return 0, 0, fmt.Errorf("used space of %s: %w", dir, err)
	}
	free, total := spaceOf(&st)
	return total - int64(st.Bfree)*blockSize(&st), free, nil
}

func spaceOf(st *syscall.Statfs_t) (free, total int64) {
	return int64(st.Bavail) * blockSize(st), int64(st.Blocks) * blockSize(st)
}
