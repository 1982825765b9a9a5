package backups

import (
	"fmt"
	"maps"
	"slices"

	"shardkv/internal/backup"
	"shardkv/internal/shard"
	"shardkv/node/peers/topology"
)

// whyNoRoom names a disk that cannot take its share of some points, or returns "". It goes by the
// nodes' reports. The shards that the points empty count as freed, unless the disk is short already.
func whyNoRoom(table *topology.Table, incoming int64, empty backup.Replaced) string {
	owned, emptied := map[shard.GID]int64{}, map[shard.GID]int64{}
	for id, gid := range table.Config.Owners {
		owned[gid]++
		if empty[shard.ID(id)] == backup.AllDatabases {
			emptied[gid]++
		}
	}
	growth := map[string]int64{} // by node id
	for gid, shards := range owned {
		var stored int64 // Only the leader reports it.
		for _, replica := range table.Holders[gid] {
			stored = max(stored, replica.Bytes)
		}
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
