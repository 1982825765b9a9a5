package machine

import (
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// EncodeUnconfirm makes the entry that closes a primary's shards until `backup follow` confirms its term.
// Only shards of cluster version 9 have a standby.
func EncodeUnconfirm(stamp int64) []byte { return head(Unconfirm, stamp, 0) }

func (m *Machine) unconfirm() migrate.Outcome {
	for s := range shard.ID(len(m.state.Shards)) {
		if m.openWithStandby(s) {
			m.setRole(s, m.role(s).Unconfirm())
		}
	}
	return migrate.Done
}

func (m *Machine) openWithStandby(s shard.ID) bool {
	return m.role(s).OpenWithStandby() && m.state.Shards[s].Status.Serves()
}

// OpenWithStandby says whether the entry of EncodeUnconfirm would close a shard.
func (v *View) OpenWithStandby() bool { return v.hasStandby }
