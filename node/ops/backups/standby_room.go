package backups

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"shardkv/internal/backup"
	"shardkv/internal/shard"
	"shardkv/node/peers/topology"
)

// unflushedBytes is about how much of a group may be in memory and in no table yet.
const unflushedBytes = 64 << 20

// whyNoRoom names a disk that cannot take its share of some points, or returns "". It expects a group to compress them as
// it has its present keys, but no better than their files. The shards that they empty count as freed, unless the disk is short already.
func whyNoRoom(ctx context.Context, table *topology.Table, req backup.RoleRequest, onDisk func(context.Context, shard.GID) (int64, error)) string {
	owned, emptied := map[shard.GID]int64{}, map[shard.GID]int64{}
	for id, gid := range table.Config.Owners {
		owned[gid]++
		if req.Empty[shard.ID(id)] == backup.AllDatabases {
			emptied[gid]++
		}
	}
	growth := map[string]int64{} // by node id
	for gid, shards := range owned {
		var rows int64 // Only the leader reports their bytes.
		for _, replica := range table.Holders[gid] {
			rows = max(rows, replica.Bytes)
		}
		stored, err := onDisk(ctx, gid)
		if err != nil {
			stored = rows
		}
		ratio := min(1, float64(max(stored, unflushedBytes))/float64(max(rows, 1)))
		incoming := max(req.Compressed, int64(ratio*float64(req.Incoming)))
		for _, replica := range table.Holders[gid] {
			growth[replica.Node] += incoming/int64(len(table.Config.Owners))*shards - stored/shards*emptied[gid]
		}
	}
	for _, node := range slices.Sorted(maps.Keys(growth)) {
		report := table.Nodes[node].Report
		spare := report.Host.Free - report.Host.MinFree
		switch {
		case report.Host.Short:
			return "disk space is short on " + report.Name
		case report.Host.Free > 0 && growth[node] > max(spare, 0):
			return fmt.Sprintf("it needs about %d MiB more disk space on %s", (growth[node]-spare)>>20+1, report.Name)
		}
	}
	return ""
}
