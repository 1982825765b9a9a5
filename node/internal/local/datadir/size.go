package datadir

import (
	"io/fs"
	"path/filepath"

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
			total += info.Size()
		}
		return nil
	})
	return total
}
