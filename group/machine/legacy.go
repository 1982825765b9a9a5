package machine

import (
	"slices"

	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// Unfrozen returns the shards that must be frozen before Chunks returns all that
// it has room for: the group still serves them.
// It is used below version.LiveMoves.
func (v *View) Unfrozen(r Reader, list []migrate.Place, maxBytes int) (ids []shard.ID) {
	for _, c := range v.unfrozen(r, list, maxBytes) {
		ids = append(ids, c.Shard)
	}
	return ids
}

// sweepOldHints follows the upgrade to cluster version 5, before which nobody counted stale hints.
func (m *Machine) sweepOldHints(tx Tx) {
	for i, h := range m.state.Shards {
		if !h.Status.Serves() {
			continue
		}
		s := shard.ID(i)
		prefix, found := prefixOf(hintRow, s, h.Birth), false
		tx.Scan(prefix, appendTime(slices.Clone(prefix), m.clock+farHint), func(_, _ []byte) bool {
			found = true
			return false
		})
		if found {
			m.planSweep(tx, s)
		}
	}
}

// legacyWording returns how errors are stored. Releases 0.4.0 and 0.5.0 word one of them differently
// at cluster version 4, and a replica can equal only one of the two. It follows 0.4.0.
// Nothing but the answer to a retry depends on that choice.
func legacyWording(v version.Cluster) rewording {
	if v != version.FieldExpiry {
		return nil
	}
	return func(text []byte) []byte {
		if string(text) == "ERR wrong number of arguments for 'hgetex' command" {
			return []byte("ERR wrong number of arguments")
		}
		return text
	}
}
