package backups

import (
	"context"
	"testing"

	"shardkv/internal/backup"
	"shardkv/internal/shard"
	"shardkv/node/peers/hostinfo"
	"shardkv/node/peers/topology"
)

func TestRoomForPoints(t *testing.T) {
	const mib = 1 << 20
	all := backup.Replaced{0: backup.AllDatabases, 1: backup.AllDatabases}
	for name, c := range map[string]struct {
		incoming int64 // MiB; the standby has 1000
		files    int64 // MiB of the points after compression
		saved    int64 // MiB by which compression shrinks each of the two groups
		empty    backup.Replaced
		short    bool
		want     string
	}{
		"an increment":                      {incoming: 10},
		"a large increment":                 {incoming: 300, want: "it needs about 51 MiB more disk space on b"},
		"a copy of the same size":           {incoming: 1000, empty: all},
		"a larger copy":                     {incoming: 1400, empty: all, want: "it needs about 101 MiB more disk space on b"},
		"a copy on a short disk":            {incoming: 1000, empty: all, short: true, want: "disk space is short on b"},
		"an increment, disk short":          {incoming: 1, short: true, want: "disk space is short on b"},
		"a large increment that compresses": {incoming: 900, files: 50, saved: 400},
		"an increment that does not":        {incoming: 300, files: 300, saved: 400, want: "it needs about 51 MiB more disk space on b"},
		"a larger copy that compresses":     {incoming: 1400, files: 100, saved: 400, empty: all},
		"a copy that no longer does":        {incoming: 1000, files: 1000, saved: 400, empty: all, want: "it needs about 301 MiB more disk space on b"},
	} {
		// Node a leads both groups. Node b has a replica of one, and 100 MiB to spare.
		leader := topology.Held{Node: "1", Replica: topology.Replica{Bytes: 500 * mib}}
		table := &topology.Table{
			Config:  shard.Config{Owners: []shard.GID{1, 2}},
			Holders: map[shard.GID][]topology.Held{1: {leader, {Node: "2"}}, 2: {leader}},
			Nodes: map[string]topology.Node{
				"1": {Report: topology.Report{Name: "a", Host: hostinfo.Host{Free: 2000 * mib, MinFree: 500 * mib}}},
				"2": {Report: topology.Report{Name: "b", Host: hostinfo.Host{Free: 600 * mib, MinFree: 500 * mib, Short: c.short}}},
			},
		}
		req := backup.RoleRequest{Incoming: c.incoming * mib, Compressed: c.files * mib, Empty: c.empty}
		onDisk := func(context.Context, shard.GID) (int64, error) { return (500 - c.saved) * mib, nil }
		if got := whyNoRoom(t.Context(), table, req, onDisk); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
