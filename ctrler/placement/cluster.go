package placement

import (
	"encoding/binary"
	"fmt"
	"math"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

const (
	clusterVersion  = 1
	familiesVersion = 2 // since cluster version 5
)

// The two placements.
const (
	Balanced = "balanced" // max-min <= 1, fewest moves
	Ring     = "ring"     // consistent hashing with virtual nodes
)

// Cluster is what a cluster is for good, recorded when it forms.
type Cluster struct {
	ID             string
	Name           string
	Shards         int
	Placement      string // Balanced or Ring
	CtrlerReplicas int    // voters of the ctrler
	GroupReplicas  int    // voters of each group
	Families       *shard.Families
}

// Append appends the encoding that ReadCluster reads.
func (c Cluster) Append(b []byte) []byte {
	if c.Families == nil {
		b = append(b, clusterVersion)
	} else {
		b = c.Families.Append(append(b, familiesVersion))
	}
	b = wire.AppendString(b, c.ID)
	b = wire.AppendString(b, c.Name)
	b = binary.AppendUvarint(b, uint64(c.Shards))
	b = wire.AppendString(b, c.Placement)
	b = binary.AppendUvarint(b, uint64(c.CtrlerReplicas))
	return binary.AppendUvarint(b, uint64(c.GroupReplicas))
}

// ReadCluster reads what Append wrote; Validate judges it.
func ReadCluster(r *wire.Reader) Cluster {
	var families *shard.Families
	if r.VersionUpTo(familiesVersion, "cluster record") == familiesVersion {
		families = shard.ReadFamilies(r)
	}
	return Cluster{
		Families: families,
		ID:       r.String(), Name: r.String(), Shards: r.Int(math.MaxInt32), Placement: r.String(),
		CtrlerReplicas: r.Int(math.MaxInt32), GroupReplicas: r.Int(math.MaxInt32),
	}
}

// Validate says what is wrong with c, or nil.
func (c Cluster) Validate() error {
	switch {
	case c.ID == "":
		return fmt.Errorf("cluster id is empty")
	case c.Shards < 1 || c.Shards > shard.MaxShards:
		return fmt.Errorf("shard count %d is not in 1 … %d", c.Shards, shard.MaxShards)
	case c.Placement != Balanced && c.Placement != Ring:
		return fmt.Errorf("placement %q is neither %q nor %q", c.Placement, Balanced, Ring)
	case c.CtrlerReplicas < 1 || c.GroupReplicas < 1:
		return fmt.Errorf("replica counts are %d and %d, at least 1 is needed", c.CtrlerReplicas, c.GroupReplicas)
	}
	return nil
}
