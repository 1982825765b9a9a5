package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"shardkv/group"
	"shardkv/internal/base/durable"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
)

// keptPrefix begins the name of a kept copy, after that of its replica.
const keptPrefix = "kept-"

// Copy is a condemned replica that is kept for an operator.
type Copy struct {
	GID  shard.GID // 0 is the ctrler
	Path string
	Why  string // it was condemned
}

// Keep moves the closed replica aside for good, and returns where; the next Load creates a new one.
// A directory that cannot be renamed gets the copy as a folder of its own. After a crash,
// a second call moves the rest to the same place, since the identity names it and goes last.
func (r *Replica) Keep() (path string, err error) {
	identity, err := os.Stat(filepath.Join(r.Path, replicaFile))
	if err != nil {
		return "", err
	}
	_, server, _ := strings.Cut(r.ID().ServerID, ".")
	name := keptPrefix + identity.ModTime().UTC().Format("20060102T150405Z-") + server
	path = r.Path + "." + name
	if err := r.rename(path); !errors.Is(err, ErrImmovable) {
		return path, err
	}
	path = filepath.Join(r.Path, name)
	if err := durable.MkdirAll(path, 0o750); err != nil {
		return "", err
	}
	files, err := r.files()
	for _, file := range files {
		if file != replicaFile {
			err = errors.Join(err, os.Rename(filepath.Join(r.Path, file), filepath.Join(path, file)))
		}
	}
	if err := errors.Join(err, durable.Sync(path)); err != nil {
		return "", err
	}
	if err := os.Rename(filepath.Join(r.Path, replicaFile), filepath.Join(path, replicaFile)); err != nil {
		return "", err
	}
	r.unload()
	return path, errors.Join(durable.Sync(path), durable.Sync(r.Path))
}

// files lists the names in the replica's directory, without kept copies.
func (r *Replica) files() (names []string, err error) {
	entries, err := os.ReadDir(r.Path)
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), keptPrefix) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// Kept lists the copies that Keep has made. It may run beside any other method.
func (d *Dir) Kept() (copies []Copy) {
	for _, replica := range []string{ctrlerDir, groupsDir + "/*"} {
		for _, separator := range []string{".", "/"} {
			names, _ := fs.Glob(os.DirFS(d.dir), replica+separator+keptPrefix+"*") // The patterns are valid.
			for _, name := range names {
				if c, err := OpenCopy(d.Path(name)); err == nil {
					copies = append(copies, Copy{c.GID, c.Path, c.ID().Condemned})
				}
			}
		}
	}
	return copies
}

// OpenCopy loads the directory of a replica of any node, kept or not. Its name tells its group.
func OpenCopy(path string) (*Replica, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	name := filepath.Base(path)
	if strings.HasPrefix(name, keptPrefix) {
		name = filepath.Base(filepath.Dir(path))
	}
	name, _, _ = strings.Cut(name, ".")
	gid, err := strconv.ParseUint(name, 10, 32)
	if err != nil && name != ctrlerDir {
		return nil, fmt.Errorf("%s is not named like a replica: give a folder such as groups/1001.kept-…, under the name that the node gave it", path)
	}
	var id ReplicaID
	found, err := readJSON(filepath.Join(path, replicaFile), formatOne, &id)
	if err == nil && !found {
		err = fmt.Errorf("%s has no %s: give a folder that `shardkv status` names", path, replicaFile)
	}
	r := &Replica{GID: shard.GID(gid), Path: path}
	r.id.Store(&id)
	return r, err
}

// Bytes estimates the size of the copy.
func (c Copy) Bytes() int64 { return (&Replica{Path: c.Path}).StoredBytes() }

// Delete deletes the copy, unless it is being read. Its identity goes last, so that what a crash leaves is still listed.
func (c Copy) Delete() error {
	lock, err := consensus.Lock(filepath.Join(c.Path, group.RaftDir))
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return errors.New("`shardkv backup salvage` is reading it")
	}
	defer lock.Close() // After any other error it is nil, and nobody can read the copy.
	for _, dir := range []string{group.RowsDir, group.RaftDir, ""} {
		if err := os.RemoveAll(filepath.Join(c.Path, dir)); err != nil {
			return err
		}
	}
	return nil
}
