package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"shardkv/internal/base/durable"
	"shardkv/internal/base/failpoint"
	"shardkv/internal/version"
	"shardkv/node/config"
)

// Files of the data directory.
const (
	lockFile    = "LOCK"
	nodeFile    = "node.json"
	clusterFile = "cluster.json"
	PeersFile   = "peers.json"
	ConfigFile  = "config.bin"
	UsersFile   = "users.bin"
	EventsFile  = "events.bin"
	BackupsFile = "backups.json"
	UnsentFile  = "unsent"
	ctrlerDir   = "ctrler"
	groupsDir   = "groups"
	formatOne   = 1 // version of the JSON files
)

// ErrConflict marks a conflict of node or cluster identity, which ends the process.
var ErrConflict = errors.New("identity conflict")

// self is the content of node.json.
type self struct {
	Version int    `json:"version"` // the cluster version, so that older releases refuse the directory
	ID      string `json:"id"`      // node id, 32 hex digits
	Name    string `json:"name"`    // of the node that it was made for
	Left    bool   `json:"left"`    // the node has left its cluster for good
}

// Cluster is the cluster that this data directory belongs to, once it is known.
type Cluster struct {
	Version   int    `json:"version"`
	ID        string `json:"id"`
	Name      string `json:"name"`
	Shards    int    `json:"shards"`
	Placement string `json:"placement"`
}

// Dir is a locked data directory.
type Dir struct {
	Recoveries Recoveries

	dir  string
	lock *os.File
	self self

	writing sync.Mutex // guards node.json, self.Version and self.Left

	mu      sync.Mutex
	cluster Cluster // ID "" until known
}

// Open creates or reads the data directory and locks it.
func Open(c config.Config) (_ *Dir, err error) {
	if err := durable.MkdirAll(c.DataDir, 0o750); err != nil {
		return nil, fmt.Errorf("data_dir cannot be used: %w: create it for this user, or set another", err)
	}
	d := &Dir{dir: c.DataDir}
	if d.lock, err = os.OpenFile(filepath.Join(d.dir, lockFile), os.O_CREATE|os.O_RDWR, 0o640); err != nil {
		return nil, fmt.Errorf("data_dir cannot be used: %w: create it for this user, or set another", err)
	}
	defer func() {
		if err != nil {
			d.Close()
		}
	}()
	if err := syscall.Flock(int(d.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, fmt.Errorf("%w: data directory %s is in use by another process: stop that one, or set another data_dir", ErrConflict, d.dir)
	}
	if err := d.readSelf(c.Name, c.ResetIfDrained); err != nil {
		return nil, err
	}
	if err := d.readCluster(c); err != nil {
		return nil, err
	}
	d.Recoveries.path = d.Path(recoveriesFile)
	if _, err := d.read(recoveriesFile, formatOne, &d.Recoveries.file); err != nil {
		return nil, err
	}
	return d, nil
}

func (d *Dir) readSelf(name string, reset bool) error {
	found, err := d.read(nodeFile, int(version.Latest), &d.self)
	if err != nil {
		return err
	}
	if !found && d.used() {
		return fmt.Errorf("%w: %s is missing; put it back, or %s", durable.ErrDamaged, d.Path(nodeFile), startEmpty)
	}
	if !found {
		return d.createSelf(name)
	}
	switch {
	case d.self.Left && reset && d.self.Name == name:
		return d.reset()
	case d.self.Left:
		return fmt.Errorf("%w: the node of data directory %s has left its cluster for good; use an empty directory", ErrConflict, d.dir)
	case d.self.Name != name:
		return fmt.Errorf("%w: data directory %s belongs to node %q, the configuration says %q: correct name or data_dir", ErrConflict, d.dir, d.self.Name, name)
	}
	return nil
}

func (d *Dir) createSelf(name string) error {
	d.self = self{Version: formatOne, ID: randomHex(16), Name: name}
	failpoint.Hit("node.identity.before")
	err := d.writeSelf()
	failpoint.Hit("node.identity.after")
	return err
}

func randomHex(bytes int) string {
	b := make([]byte, bytes)
	rand.Read(b)
	return hex.EncodeToString(b)
}

// Node returns the node's id.
func (d *Dir) Node() string { return d.self.ID }

// Version returns the recorded cluster version.
func (d *Dir) Version() version.Cluster {
	d.writing.Lock()
	defer d.writing.Unlock()
	return version.Cluster(d.self.Version)
}

// used says whether the directory holds what a node makes after its identity.
func (d *Dir) used() bool {
	for _, name := range []string{clusterFile, ctrlerDir, groupsDir} {
		if _, err := os.Stat(d.Path(name)); err == nil {
			return true
		}
	}
	return false
}

// startEmpty is the advice for a directory that has lost its identity.
const startEmpty = "start with an empty data directory, the others hold a copy"

// read reads one of the identity files.
func (d *Dir) read(file string, newest int, v any) (found bool, err error) {
	found, err = readJSON(filepath.Join(d.dir, file), newest, v)
	if errors.Is(err, durable.ErrDamaged) {
		err = fmt.Errorf("%w; %s", err, startEmpty)
	}
	return found, err
}

func (d *Dir) writeSelf() error { return writeJSON(filepath.Join(d.dir, nodeFile), d.self) }

// SaveVersion records the cluster version that this node is about to use.
func (d *Dir) SaveVersion(v version.Cluster) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	d.self.Version = int(v)
	return d.writeSelf()
}

// MarkLeft marks the directory as that of a node that is gone.
func (d *Dir) MarkLeft() error {
	d.writing.Lock()
	defer d.writing.Unlock()
	d.self.Left = true
	failpoint.Hit("node.left.before")
	err := d.writeSelf()
	failpoint.Hit("node.left.after")
	d.self.Left = err == nil
	return err
}

func (d *Dir) readCluster(c config.Config) error {
	found, err := d.read(clusterFile, formatOne, &d.cluster)
	if err != nil || !found {
		return err
	}
	return d.cluster.Check(c)
}

// Check says why the configuration is not one of this cluster, or nil.
func (k Cluster) Check(c config.Config) error {
	switch {
	case k.Name != c.Cluster.Name:
		return fmt.Errorf("%w: the data belongs to cluster %q, cluster.name says %q: put it back, or set another data_dir", ErrConflict, k.Name, c.Cluster.Name)
	case k.Shards != c.Cluster.Shards:
		return fmt.Errorf("%w: the cluster has %d shards, cluster.shards says %d: put it back, it cannot be changed", ErrConflict, k.Shards, c.Cluster.Shards)
	case k.Placement != c.Cluster.Placement:
		return fmt.Errorf("%w: the cluster's placement is %q, cluster.placement says %q: put it back, it cannot be changed", ErrConflict, k.Placement, c.Cluster.Placement)
	}
	return nil
}

// Cluster returns the cluster; its ID is "" until it is known.
func (d *Dir) Cluster() Cluster {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.cluster
}

// SetCluster records, once and for all, which cluster this directory belongs to.
func (d *Dir) SetCluster(k Cluster) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cluster.ID != "" {
		if d.cluster.ID != k.ID {
			return fmt.Errorf("%w: the data belongs to cluster %s, the others to cluster %s", ErrConflict, d.cluster.ID, k.ID)
		}
		return nil
	}
	k.Version = formatOne
	failpoint.Hit("node.cluster.before")
	if err := writeJSON(filepath.Join(d.dir, clusterFile), k); err != nil {
		return err
	}
	failpoint.Hit("node.cluster.after")
	d.cluster = k
	return nil
}

// Path returns a path inside the data directory.
func (d *Dir) Path(elem ...string) string {
	return filepath.Join(append([]string{d.dir}, elem...)...)
}

// Close unlocks the directory.
func (d *Dir) Close() error { return d.lock.Close() }
