package consensus

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"shardkv/internal/consensus/raftlog"
	"shardkv/internal/consensus/snapshot"
)

const lockFile = "lock"

// Untouched says whether a replica's directory never had a term or an entry of a
// log, as far as can be told; damage is none of it.
func Untouched(dir string) (bool, error) {
	if untouched, err := snapshot.Untouched(dir); !untouched {
		return false, err
	}
	return raftlog.Untouched(dir)
}

// Lock keeps replicas and OpenLog out of a directory until the file is closed.
// If one is there already, the error is syscall.EWOULDBLOCK.
// Without the lock, raft-wal would wait for ever.
func Lock(dir string) (*os.File, error) {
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
