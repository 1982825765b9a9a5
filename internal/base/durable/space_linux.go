package durable

import (
	"cmp"
	"syscall"
)

// blockSize is the unit of the block counts. Bsize is only the preferred size
// of a transfer, which can be far larger on network and FUSE file systems.
func blockSize(st *syscall.Statfs_t) int64 { return int64(cmp.Or(st.Frsize, st.Bsize)) }
