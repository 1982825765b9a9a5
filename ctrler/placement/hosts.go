package placement

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

const (
	tagHosts byte = 8
	rowHosts byte = 'r' // -> Hosts; absent at version 1
)

// Hosts holds the voter counts and the removed nodes. As a command it is merged
// into what the state holds. It exists since version 2.
type Hosts struct {
	Voters  map[shard.GID]int // wanted, by Raft group; 0 is the ctrler
	Removed map[string]bool   // ids of the nodes that are gone for good
}

func (Hosts) Kind() string { return "hosts" }

func (h Hosts) Append(b []byte) []byte { return AppendHosts(append(b, commandVersion, tagHosts), h) }

// AppendHosts appends the encoding that ReadHosts reads.
func AppendHosts(b []byte, h Hosts) []byte {
	b = binary.AppendUvarint(b, uint64(len(h.Voters)))
	for _, gid := range slices.Sorted(maps.Keys(h.Voters)) {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(gid)), uint64(h.Voters[gid]))
	}
	return wire.AppendStrings(b, slices.Sorted(maps.Keys(h.Removed)))
}

// ReadHosts reads what AppendHosts wrote.
func ReadHosts(r *wire.Reader) Hosts {
	h := Hosts{map[shard.GID]int{}, map[string]bool{}}
	for range r.Count(2) {
		gid := shard.ReadGID(r)
		h.Voters[gid] = r.Int(math.MaxInt32)
	}
	for _, id := range r.Strings() {
		h.Removed[id] = true
	}
	return h
}

// Wanted returns the voter count of a Raft group; until one is recorded, that
// with which the cluster was formed.
func (h Hosts) Wanted(c Cluster, gid shard.GID) int {
	switch {
	case h.Voters[gid] > 0:
		return h.Voters[gid]
	case gid == 0:
		return c.CtrlerReplicas
	}
	return c.GroupReplicas
}

// Hosts returns the voter counts and the removed nodes. They must not be changed.
func (s *State) Hosts() Hosts { return s.hosts }

func (s *State) mergeHosts(tx Tx, c Hosts) (*State, *Refusal) {
	if err := s.formed(); err != nil {
		return nil, err
	}
	if err := version.Require("changing hosts", version.VoterChanges, s.version); err != nil {
		return nil, refuse("%v", err)
	}
	next := s.edit()
	next.hosts = Hosts{map[shard.GID]int{}, map[string]bool{}}
	for _, h := range []Hosts{s.hosts, c} {
		maps.Copy(next.hosts.Voters, h.Voters)
		maps.Copy(next.hosts.Removed, h.Removed)
	}
	tx.Put([]byte{rowHosts}, AppendHosts(nil, next.hosts))
	return next, nil
}
