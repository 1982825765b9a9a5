package placement

import (
	"encoding/binary"
	"maps"
	"slices"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

const (
	tagAdoptConfig   byte = 12
	tagAdoptRegistry byte = 13
)

// AdoptConfig restores a config that the ctrler made before it was recovered. Numbers
// that it skips stay used, and Query has no config for them. Since version 2.
type AdoptConfig struct{ Config shard.Config }

// AdoptRegistry restores groups and node names likewise.
type AdoptRegistry struct {
	Groups map[shard.GID]Group
	Nodes  []Node
	Repair []shard.GID // if not empty, a Repair becomes due and waits for these groups
}

func (AdoptConfig) Kind() string   { return "adopt config" }
func (AdoptRegistry) Kind() string { return "adopt registry" }

func (c AdoptConfig) Append(b []byte) []byte {
	return c.Config.Append(append(b, commandVersion, tagAdoptConfig))
}

func (c AdoptRegistry) Append(b []byte) []byte {
	b = appendNodes(append(b, commandVersion, tagAdoptRegistry), c.Nodes)
	b = shard.AppendGIDs(b, c.Repair)
	b = binary.AppendUvarint(b, uint64(len(c.Groups)))
	for _, gid := range slices.Sorted(maps.Keys(c.Groups)) {
		b = c.Groups[gid].Append(binary.AppendUvarint(b, uint64(gid)))
	}
	return b
}

func readAdoptRegistry(r *wire.Reader) AdoptRegistry {
	c := AdoptRegistry{Nodes: readNodes(r), Repair: shard.ReadGIDs(r), Groups: map[shard.GID]Group{}}
	for range r.Count(8) {
		gid := shard.ReadGID(r)
		c.Groups[gid] = ReadGroup(r)
	}
	return c
}

// unknownReceiver stands for whoever a lost config gave shards to. Only a Repair settles its pulls.
const unknownReceiver shard.GID = 0

// maxGap bounds the rows that one AdoptConfig writes.
const maxGap = 4096

func (s *State) adoptConfig(tx Tx, c shard.Config) (*State, *Refusal) {
	if s.formed() != nil || c.Num <= s.newest.Num || c.Num-s.newest.Num > maxGap || len(c.Owners) != s.cluster.Shards {
		return nil, refuse("config %d cannot follow config %d of this replica: recover from another one", c.Num, s.newest.Num)
	}
	next := s.edit()
	if !c.Families.Equal(s.cluster.Families) { // the record was made again, from a file; the keys lie as the config says
		next.cluster.Families = c.Families
		tx.Put([]byte{rowCluster}, next.cluster.Append(nil))
	}
	for next.newest.Num+1 < c.Num {
		same := next.newest // An empty delta keeps the chain of deltas whole.
		same.Num++
		next.commit(tx, same, RequestID{})
		tx.Put(numRow(rowGap, same.Num), []byte{1})
	}
	next.commit(tx, c, RequestID{})
	return next, nil
}

func (s *State) adoptRegistry(tx Tx, c AdoptRegistry) *State {
	next := s.edit()
	for gid, g := range c.Groups {
		next.register(tx, gid, g)
	}
	for _, gid := range c.Repair {
		next.owe(tx, pull{unknownReceiver, gid}, s.newest.Num)
	}
	next.name(tx, c.Nodes)
	return next
}
