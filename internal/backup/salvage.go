package backup

import (
	"shardkv/group/machine"
	"shardkv/internal/shard"
)

// Salvaged returns a cut, without an ID, of the shards that one replica has whole.
func Salvaged(gid shard.GID, v *machine.View) Cut {
	state := StateOf(v)
	cut := Cut{Time: state.Clock, Shards: v.Shards()}
	source := Source{GID: gid}
	for s := range shard.ID(cut.Shards) {
		if state.Copies[s].complete() {
			source.Shards = append(source.Shards, s)
		} else {
			cut.Missing = append(cut.Missing, s)
		}
	}
	cut.Sources = []Source{source}
	cut.decide([]Report{{GID: gid, Pinned: state}})
	return cut
}
