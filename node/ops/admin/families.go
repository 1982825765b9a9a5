package admin

import (
	"context"
	"fmt"
	"strings"

	"shardkv/group"
	"shardkv/internal/shard"
)

const (
	// minLargeFamily is the size in bytes below which no shard is worth a warning.
	minLargeFamily = 16 << 20
	familySample   = 128 // keys
)

// familyWarnings names the key families in shards that alone hold more than a group's share of the data.
func (a *Service) familyWarnings(ctx context.Context, config shard.Config, held holdings) (lines []string) {
	if config.Families == nil || len(config.Groups) < 2 {
		return nil
	}
	var total int64
	for s, gid := range config.Owners {
		total += held.size(gid, shard.ID(s)).Bytes
	}
	for i, gid := range config.Owners {
		s := shard.ID(i)
		bytes := held.size(gid, s).Bytes
		if bytes < minLargeFamily || bytes <= total/int64(len(config.Groups)) || !held.led(gid) {
			continue
		}
		page, _ := a.peers.Walk(ctx, held[gid][0].node, gid, group.Walk{Shard: s, Limit: familySample}) // without it, fewer families are known
		if family := mainFamily(config.Map(), s, page.Keys); family != "" {
			lines = append(lines, fmt.Sprintf("the key family %.100q is in shard %d, which holds %d %% of the data and cannot be split among groups: "+
				"trim it, or restore a backup into a new cluster with other cluster.key_families", family, s, 100*bytes/total))
		}
	}
	return lines
}

// mainFamily returns the family that most of a shard's sampled keys belong to, or else one that
// always lies in the shard, or "".
func mainFamily(m shard.Map, s shard.ID, sample [][]byte) (main string) {
	keys := map[string]int{}
	for _, key := range sample {
		if name := m.Families.Name(key); name != "" {
			keys[name]++
			if keys[name] > keys[main] {
				main = name
			}
		}
	}
	for _, list := range m.Families.Lists() {
		if main == "" && !strings.Contains(list[0], "{}") && m.Of([]byte(list[0])) == s {
			main = list[0]
		}
	}
	return main
}
