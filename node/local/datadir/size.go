package datadir

import (
	"io/fs"
	"path/filepath"
	"syscall"

	"shardkv/group"
)

// StoredBytes estimates the size of the replica's files, without its Raft log.
// Files come and go meanwhile, so those that cannot be read count as empty.
func (r *Replica) StoredBytes() (total int64) {
	_ = filepath.WalkDir(r.Path, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Name() == group.RaftDir {
			return fs.SkipDir
		}
		if info, err := entry.Info(); err == nil && !info.IsDir() {
			total += allocatedBytes(info)
		}
		return nil
	})
	return total
}

// allocatedBytes leaves out the holes of sparse files.
func allocatedBytes(info fs.FileInfo) int64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return st.Blocks * 512
	}
	return info.Size()
}
