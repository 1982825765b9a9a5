package datadir

import (
	"cmp"
	"encoding/binary"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"shardkv/group"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

const (
	recoveriesFile = "recoveries.json"
	forceFile      = "force.json"
)

// Recovery says that a Raft group went on from one replica, or was abandoned.
// Every other replica from before it is fenced.
type Recovery struct {
	Epoch      uint64 `json:"epoch"`      // of the group; 0 for the ctrler
	Generation uint64 `json:"generation"` // from 1
	Time       int64  `json:"time"`       // Unix ms; orders recoveries that did not know of each other
	Survivor   string `json:"survivor"`   // its server id; "" if the group was abandoned
	Config     uint64 `json:"config"`     // ctrler only: the newest config that it kept
}

func (r Recovery) after(o Recovery) bool {
	return cmp.Or(cmp.Compare(r.Epoch, o.Epoch), cmp.Compare(r.Generation, o.Generation),
		cmp.Compare(r.Time, o.Time), cmp.Compare(r.Survivor, o.Survivor), cmp.Compare(r.Config, o.Config)) > 0
}

// Term is the Raft term that the survivor begins with, above all of earlier generations.
func (r Recovery) Term() uint64 { return r.Generation * consensus.GenerationTerms }

// Recoveries holds the latest recovery of each Raft group that this node knows of.
type Recoveries struct {
	// Fence stops what a recovery makes obsolete. It is called before the recovery
	// is saved, and all methods wait meanwhile.
	Fence func(gid shard.GID, old, next Recovery) error

	path string
	mu   sync.Mutex
	file recoveries
}

type recoveries struct {
	Version int                    `json:"version"`
	Groups  map[shard.GID]Recovery `json:"groups"`
}

// With calls f with a group's latest recovery, which does not change during the call.
func (t *Recoveries) With(gid shard.GID, f func(Recovery)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f(t.file.Groups[gid])
}

// Get returns a group's latest recovery, or the zero value.
func (t *Recoveries) Get(gid shard.GID) (latest Recovery) {
	t.With(gid, func(r Recovery) { latest = r })
	return latest
}

// Add records a recovery, unless it or a later one is known.
func (t *Recoveries) Add(gid shard.GID, r Recovery) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.file.Groups[gid]
	if !r.after(old) {
		return nil
	}
	if err := t.Fence(gid, old, r); err != nil {
		return err
	}
	next := recoveries{formatOne, map[shard.GID]Recovery{}}
	maps.Copy(next.Groups, t.file.Groups)
	next.Groups[gid] = r
	if err := writeJSON(t.path, next); err != nil {
		return err
	}
	t.file = next
	return nil
}

// Encode returns what Merge takes: equal text for equal tables, "" for an empty one.
func (t *Recoveries) Encode() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var b []byte
	for _, gid := range slices.Sorted(maps.Keys(t.file.Groups)) {
		r := t.file.Groups[gid]
		for _, v := range []uint64{uint64(gid), r.Epoch, r.Generation, uint64(r.Time)} {
			b = binary.AppendUvarint(b, v)
		}
		b = binary.AppendUvarint(wire.AppendString(b, r.Survivor), r.Config)
	}
	if b == nil {
		return ""
	}
	return string(binary.AppendUvarint(nil, uint64(len(t.file.Groups)))) + string(b)
}

// Merge adds the recoveries of another node's table, which is not empty.
func (t *Recoveries) Merge(encoded string) error {
	w, theirs := wire.NewReader([]byte(encoded)), map[shard.GID]Recovery{}
	for range w.Count(6) {
		gid := shard.ReadGID(w)
		theirs[gid] = Recovery{w.Uvarint(), w.Uvarint(), int64(w.Uvarint()), w.String(), w.Uvarint()}
	}
	if err := w.Close(); err != nil {
		return err
	}
	for gid, r := range theirs {
		if err := t.Add(gid, r); err != nil {
			return err
		}
	}
	return nil
}

// Predates says whether the replica is from before a recovery of its group.
func (id ReplicaID) Predates(r Recovery) bool { return r.Epoch >= id.Epoch && r.after(id.Recovery) }

// StreamEpoch keeps the Raft connections of different epochs and generations apart.
func (id ReplicaID) StreamEpoch() uint64 {
	return id.Epoch + id.Generation()*consensus.GenerationTerms
}

// Generation is that of the last recovery in the replica's epoch; 0 if there was none.
func (id ReplicaID) Generation() uint64 {
	if id.Recovery.Epoch != id.Epoch {
		return 0
	}
	return id.Recovery.Generation
}

// Untouched says whether the closed replica has never taken part in its group.
func (r *Replica) Untouched() (bool, error) {
	if r.GID == 0 {
		return r.stateless()
	}
	return consensus.Untouched(filepath.Join(r.Path, group.RaftDir))
}

// EnterRecovery assigns the survivor, or an untouched replica, to a recovery.
func (r *Replica) EnterRecovery(rec Recovery) error {
	id := r.ID()
	id.Recovery, id.Founders = rec, nil
	return r.write(id)
}

type forcePlan struct {
	Version  int      `json:"version"`
	Recovery Recovery `json:"recovery"`
	DropFrom uint64   `json:"drop_from"`
	Commands [][]byte `json:"commands"`
}

// PlanForce saves how the survivor's log goes on; see consensus.Force. It has no
// effect until the recovery is added to Recoveries. The replica may be open.
func (r *Replica) PlanForce(rec Recovery, dropFrom uint64, commands [][]byte) error {
	return writeJSON(filepath.Join(r.Path, forceFile), forcePlan{formatOne, rec, dropFrom, commands})
}

// Force returns what the replica must be opened with; nil unless it is a survivor.
func (r *Replica) Force() (*consensus.Force, error) {
	var p forcePlan
	found, err := readJSON(filepath.Join(r.Path, forceFile), formatOne, &p)
	if err != nil || !found || p.Recovery != r.ID().Recovery {
		return nil, err
	}
	return &consensus.Force{Term: p.Recovery.Term(), DropFrom: p.DropFrom, Commands: p.Commands}, nil
}
