package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"shardkv/internal/base/durable"
	"shardkv/internal/shard"
)

// deleted marks a directory whose deletion has begun.
const deleted = ".deleted"

// Replicas lists the Raft groups with files here, in order; 0 is the ctrler. It
// finishes the deletions that a crash has interrupted.
func (d *Dir) Replicas() (gids []shard.GID, err error) {
	entries, err := os.ReadDir(d.Path(groupsDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	found := []shard.GID{0}
	for _, e := range entries {
		number, _, _ := strings.Cut(e.Name(), ".")
		if gid, err := strconv.ParseUint(number, 10, 32); err == nil {
			found = append(found, shard.GID(gid))
		}
	}
	slices.Sort(found)
	for _, gid := range slices.Compact(found) {
		r := d.Replica(gid)
		if err := os.RemoveAll(r.Path + deleted); err != nil {
			return nil, err
		}
		if files, err := r.files(); len(files) > 0 || err != nil && !absent(r.Path) || len(r.Quarantined()) > 0 {
			gids = append(gids, gid)
		}
	}
	return gids, nil
}

// Delete deletes the closed replica and its quarantined copies. It begins with one
// rename, so that a crash leaves the replica whole or not at all. It may be repeated.
func (r *Replica) Delete() error {
	if err := errors.Join(r.Purge(), os.RemoveAll(r.Path+deleted)); err != nil || absent(r.Path) {
		return err
	}
	switch err := r.rename(r.Path + deleted); {
	case errors.Is(err, ErrImmovable):
		return r.empty()
	case err != nil:
		return err
	}
	return os.RemoveAll(r.Path + deleted)
}

// rename moves the closed replica's directory, durably.
func (r *Replica) rename(to string) error {
	if _, err := os.Readlink(r.Path); err == nil { // a new replica would be on another disk
		return ErrImmovable
	}
	switch err := os.Rename(r.Path, to); {
	case errors.Is(err, syscall.EBUSY), errors.Is(err, syscall.EXDEV):
		return ErrImmovable
	case err != nil:
		return err
	}
	r.unload()
	return durable.Sync(filepath.Dir(to))
}
