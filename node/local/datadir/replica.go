package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"shardkv/ctrler"
	"shardkv/group"
	"shardkv/internal/base/durable"
	"shardkv/internal/base/failpoint"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

const (
	replicaFile = "replica.json"
	baseFile    = "base.bin"
)

// ReplicaID is the content of replica.json.
type ReplicaID struct {
	Version   int      `json:"version"`
	ServerID  string   `json:"server_id"`
	Epoch     uint64   `json:"epoch"`               // of the group; 0 until it is known
	Founders  []string `json:"founders"`            // empty if this replica was not one of them
	Condemned string   `json:"condemned,omitempty"` // why the state must not be opened again
	Recovery  Recovery `json:"recovery,omitzero"`   // the latest that it took part in
}

// Replica is the directory of one replica. One goroutine at a time changes it;
// ID may be called by any and never waits for the disk.
type Replica struct {
	GID  shard.GID // 0 is the ctrler
	Path string

	node    string
	id      atomic.Pointer[ReplicaID]
	unsaved bool // Condemned is not on disk yet
}

// Replica returns the directory for a group, or for the ctrler if gid is 0. It is not loaded.
func (d *Dir) Replica(gid shard.GID) *Replica {
	r := &Replica{GID: gid, Path: d.Path(groupsDir, fmt.Sprint(gid)), node: d.Node()}
	if gid == 0 {
		r.Path = d.Path(ctrlerDir)
	}
	r.unload()
	return r
}

// ID returns the replica's identity, or the zero value while it is not loaded.
func (r *Replica) ID() ReplicaID { return *r.id.Load() }

func (r *Replica) unload() {
	r.id.Store(&ReplicaID{})
	r.unsaved = false
}

// Load reads the replica's identity unless it is loaded, and creates one for a
// directory without state. State without a readable identity is durable.ErrDamaged.
func (r *Replica) Load() error {
	if r.ID().ServerID != "" {
		return nil
	}
	if err := durable.MkdirAll(r.Path, 0o750); err != nil {
		return err
	}
	err := r.read()
	if !errors.Is(err, durable.ErrDamaged) {
		return err
	}
	if empty, why := r.stateless(); why != nil || !empty {
		return errors.Join(err, why)
	}
	return r.Reset()
}

func (r *Replica) read() error {
	var id ReplicaID
	path := filepath.Join(r.Path, replicaFile)
	found, err := readJSON(path, formatOne, &id)
	switch owner := shard.NodeOf(id.ServerID); {
	case err != nil:
		return err
	case !found:
		return fmt.Errorf("%w: %s is missing", durable.ErrDamaged, path)
	case owner != r.node: // two nodes would vote under one server id
		return fmt.Errorf("%w: %s holds a replica of node %s, this is node %s: move it away, this node gets a copy from its peers", ErrConflict, r.Path, owner, r.node)
	}
	r.id.Store(&id)
	return nil
}

func (r *Replica) write(id ReplicaID) error {
	if err := writeJSON(filepath.Join(r.Path, replicaFile), id); err != nil {
		return err
	}
	r.id.Store(&id)
	r.unsaved = false
	return nil
}

// stateless says whether nothing would be lost with the directory.
func (r *Replica) stateless() (bool, error) {
	if r.GID == 0 {
		return ctrler.Untouched(r.Path)
	}
	return absent(filepath.Join(r.Path, group.RaftDir)) && absent(filepath.Join(r.Path, group.RowsDir)), nil
}

func absent(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// Reset deletes the replica's state and gives it a new server id.
func (r *Replica) Reset() error {
	if err := r.empty(); err != nil {
		return err
	}
	failpoint.Hit("node.replica.emptied")
	err := r.write(ReplicaID{Version: formatOne, ServerID: r.node + "." + randomHex(4)})
	failpoint.Hit("node.replica.after")
	return err
}

// empty deletes what is in the replica's directory.
func (r *Replica) empty() error {
	if err := removeID(r.Path); err != nil {
		return err
	}
	r.unload()
	files, err := r.files()
	for _, file := range files {
		err = errors.Join(err, os.RemoveAll(filepath.Join(r.Path, file)))
	}
	return err
}

// removeID is the first step in deleting a replica: what a crash leaves of the
// rest cannot be opened.
func removeID(dir string) error {
	if err := os.RemoveAll(filepath.Join(dir, replicaFile)); err != nil {
		return err
	}
	return durable.Sync(dir)
}

// Condemn notes that the state is wrong although it would open. Save makes that durable.
func (r *Replica) Condemn(why string) {
	id := r.ID()
	id.Condemned, r.unsaved = why, true
	r.id.Store(&id)
}

// Save writes what Condemn noted, unless that is on disk.
func (r *Replica) Save() error {
	if !r.unsaved {
		return nil
	}
	return r.write(r.ID())
}

// EnterEpoch assigns the replica to an epoch of its group, which began at config
// base, and deletes the state of an earlier epoch. A server id among the founders
// was offered without state, so it is kept.
func (r *Replica) EnterEpoch(epoch uint64, founders []string, base shard.Config) (err error) {
	founder := slices.Contains(founders, r.ID().ServerID)
	switch {
	case r.ID().Epoch == 0:
	case founder:
		err = errors.Join(os.RemoveAll(filepath.Join(r.Path, group.RaftDir)), os.RemoveAll(filepath.Join(r.Path, group.RowsDir)))
	default:
		err = r.Reset()
	}
	if err != nil {
		return err
	}
	failpoint.Hit("node.base.before")
	if err := durable.WriteSealed(filepath.Join(r.Path, baseFile), base.Append(nil)); err != nil {
		return err
	}
	failpoint.Hit("node.base.after")
	id := r.ID()
	if id.Epoch = epoch; founder {
		id.Founders = founders
	}
	err = r.write(id)
	failpoint.Hit("node.epoch.after")
	return err
}

// Base returns the config that the group's epoch began at.
func (r *Replica) Base() (shard.Config, error) {
	path := filepath.Join(r.Path, baseFile)
	b, err := durable.ReadSealed(path)
	if errors.Is(err, fs.ErrNotExist) { // it is written before the epoch
		err = fmt.Errorf("%w: %w", durable.ErrDamaged, err)
	}
	if err != nil {
		return shard.Config{}, err
	}
	rd := wire.NewReader(b)
	c := shard.ReadConfig(rd)
	if rd.Close() != nil {
		return c, version.Unknown("the format of %s", path)
	}
	return c, nil
}
