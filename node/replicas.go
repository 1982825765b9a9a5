package node

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"shardkv/group"
	"shardkv/internal/consensus"
	"shardkv/internal/durable"
	"shardkv/internal/failpoint"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

const (
	replicaFile = "replica.json"
	baseFile    = "base.bin"
	// replicaEvery is how often a group that waits for its record, or for
	// another try to open, is looked at without being woken.
	replicaEvery = 500 * time.Millisecond
	// openBound is how long opening a replica may take.
	openBound = time.Minute
)

// replicaID is what a replica's directory is born with, and what it learned
// when its group was created.
type replicaID struct {
	Version  int      `json:"version"`
	ServerID string   `json:"server_id"`
	Epoch    uint64   `json:"epoch"`    // of the group; 0 until the record is known
	Founders []string `json:"founders"` // empty if this replica was not one of them
	// Condemned says why what the directory holds must not be opened again; ""
	// if it may.
	Condemned string `json:"condemned,omitempty"`
}

// record is what the ctrler's registry says of a group.
type record struct {
	Epoch   uint64
	Servers []string
	Base    shard.Config
}

// replica is this node's place in one group: a server id that it offers, and
// the replica once the group exists.
type replica struct {
	gid shard.GID
	dir string

	// mu is not held while something is written: a disk that hangs would keep this
	// node from telling the others of any of its replicas. Only keep changes id.
	mu    sync.Mutex
	id    replicaID
	group *group.Group // nil while there is none, or it is down
	fault error        // why group is nil, if it ever failed to open or to go on
	anew  string       // why it is being made anew; "" once it has its seat
	// unmarked: that the replica is condemned is not on disk yet.
	unmarked bool
}

// openReplica reads or makes the directory of a group's replica. If nobody can
// tell any more which server's state it holds, the replica is condemned.
func openReplica(dir string, gid shard.GID, nodeID string) (*replica, error) {
	r := &replica{gid: gid, dir: filepath.Join(dir, strconv.FormatUint(uint64(gid), 10))}
	if err := durable.MkdirAll(r.dir, 0o750); err != nil {
		return nil, err
	}
	err := readReplicaID(r.dir, nodeID, &r.id)
	switch {
	case errors.Is(err, durable.ErrDamaged) && r.stateless():
		err = r.renew(nodeID, "")
	case errors.Is(err, durable.ErrDamaged):
		// Not marked on disk: the file says it by itself.
		r.id.Condemned, r.fault, err = damaged(err), err, nil
	}
	return r, err
}

// readReplicaID reads a replica's file. That there is none is damage like any
// other: without state behind it, it is to be made. One that was copied from
// another node would vote under that one's server id, beside it.
func readReplicaID(dir, nodeID string, id *replicaID) error {
	path := filepath.Join(dir, replicaFile)
	found, err := readJSON(path, id)
	switch owner := shard.NodeOf(id.ServerID); {
	case err != nil:
		return err
	case !found:
		return fmt.Errorf("%w: %s is missing", durable.ErrDamaged, path)
	case owner != nodeID:
		return fmt.Errorf("%w: %s holds a replica of node %s, this is node %s: move it away, this node gets a copy from its peers", errIdentity, dir, owner, nodeID)
	}
	return nil
}

// stateless says whether the directory holds nothing of a group yet, so that
// nothing is lost with it.
func (r *replica) stateless() bool {
	for _, dir := range []string{group.RaftDir, group.RowsDir} {
		if _, err := os.Stat(filepath.Join(r.dir, dir)); !errors.Is(err, fs.ErrNotExist) {
			return false
		}
	}
	return true
}

// damaged is why a replica is made anew that met err.
func damaged(err error) string { return fmt.Sprintf("is damaged (%v)", err) }

// renew makes the replica anew, under a new server id. What was there is
// deleted: beside it there might be no room for the new copy.
func (r *replica) renew(nodeID, why string) error {
	id, err := newReplicaID(r.dir, nodeID)
	if err == nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.id, r.anew, r.unmarked = id, why, false
	}
	return err
}

// lost returns why the replica is to be made anew, or is on its way to its
// group since it was; "" if neither.
func (r *replica) lost() string {
	var st consensus.Status
	if g := r.running(); g != nil {
		st = g.Raft() // may wait, which nobody does who holds r.mu
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.id.Condemned != "" {
		return r.id.Condemned
	}
	if r.anew != "" && seated(st, r.id.ServerID) {
		r.anew = ""
	}
	return r.anew
}

// seated says whether a server has caught up: it votes, or it is a further copy
// beside voters enough that follows a leader.
func seated(st consensus.Status, server string) bool {
	return slices.ContainsFunc(st.Servers, func(s consensus.Server) bool {
		return s.ID == server && (s.Voter || st.LeaderID != "" && st.Applied > 0 && st.Applied >= st.Commit)
	})
}

// newReplicaID empties a replica's directory and gives it a new server id, so
// that lost or damaged state never votes under the old one.
func newReplicaID(dir, nodeID string) (id replicaID, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return id, err
	}
	// The id goes first: a crash in between must not leave old state under it.
	if err := os.Remove(filepath.Join(dir, replicaFile)); err == nil {
		if err := durable.Sync(dir); err != nil {
			return id, err
		}
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
			return id, err
		}
	}
	failpoint.Hit("node.replica.emptied")
	epoch := make([]byte, 4)
	rand.Read(epoch)
	id = replicaID{Version: formatOne, ServerID: nodeID + "." + hex.EncodeToString(epoch)}
	err = writeJSON(filepath.Join(dir, replicaFile), id)
	failpoint.Hit("node.replica.after")
	return id, err
}

// offer returns what this node offers for the group; serverID is "" while nobody
// knows it.
func (r *replica) offer() (serverID string, epoch uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.id.ServerID, r.id.Epoch
}

// founders returns the servers that form the group, if this is one of them.
func (r *replica) founders() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.id.Founders
}

// running returns the open replica; nil if there is none.
func (r *replica) running() *group.Group {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.group
}

// why returns why there is no open replica, if that is known.
func (r *replica) why() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.group != nil {
		return nil
	}
	return r.fault
}

// restart leaves an older epoch of the group for the one of the record. A server
// id that the record names was offered without state, and is kept.
func (r *replica) restart(rec record, nodeID string) error {
	if server, _ := r.offer(); !slices.Contains(rec.Servers, server) {
		return r.renew(nodeID, "")
	}
	for _, dir := range []string{group.RaftDir, group.RowsDir} {
		if err := os.RemoveAll(filepath.Join(r.dir, dir)); err != nil {
			return err
		}
	}
	return r.settle(rec)
}

// settle keeps what the record says: this replica is of that epoch of the group.
func (r *replica) settle(rec record) error {
	failpoint.Hit("node.base.before")
	if err := durable.WriteSealed(filepath.Join(r.dir, baseFile), rec.Base.Append(nil)); err != nil {
		return err
	}
	failpoint.Hit("node.base.after")
	r.mu.Lock()
	id := r.id
	r.mu.Unlock()
	id.Epoch = rec.Epoch
	if slices.Contains(rec.Servers, id.ServerID) {
		id.Founders = rec.Servers
	}
	if err := writeJSON(filepath.Join(r.dir, replicaFile), id); err != nil {
		return err
	}
	failpoint.Hit("node.epoch.after")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.id = id
	return nil
}

// base returns the config that the group began at.
func (r *replica) base() (shard.Config, error) {
	b, err := durable.ReadSealed(filepath.Join(r.dir, baseFile))
	if errors.Is(err, fs.ErrNotExist) { // it was written before the epoch was
		err = fmt.Errorf("%w: %w", durable.ErrDamaged, err)
	}
	if err != nil {
		return shard.Config{}, err
	}
	rd := wire.NewReader(b)
	c := shard.ReadConfig(rd)
	return c, rd.Close()
}

func (r *replica) set(g *group.Group, fault error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.group, r.fault = g, fault
}

// sleep waits for d or for the end of ctx.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
