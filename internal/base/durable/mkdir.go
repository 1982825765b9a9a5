package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// MkdirAll is os.MkdirAll that also syncs each new directory's entry in its
// parent, so that a power failure cannot lose the directory with the synced
// files in it.
func MkdirAll(path string, perm fs.FileMode) error {
	return mkdirAll(filepath.Clean(path), perm, Sync)
}

func mkdirAll(path string, perm fs.FileMode, sync func(dir string) error) error {
	parent := filepath.Dir(path)
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		// An interrupted or concurrent call may not have synced this entry yet.
		// If the parent is unreadable or read-only, someone else made it.
		if err := sync(parent); !refused(err) && !errors.Is(err, syscall.EROFS) {
			return err
		}
		return nil
	}
	if parent != path {
		if err := mkdirAll(parent, perm, sync); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(path, perm); err != nil { // unlike Mkdir, tolerates a concurrent call
		return err
	}
	return sync(parent)
}

// refused reports whether the kernel, the file system or a sandbox declined a
// system call, as opposed to trying it and failing.
func refused(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, fs.ErrPermission) ||
		errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ESPIPE)
}
