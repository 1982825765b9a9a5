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
		if m.role(s).OpenWithStandby() && m.state.Shards[s].Status.Serves() {
			m.setRole(s, m.role(s).Unconfirm())
		}
	}
	return migrate.Done
}

// registeredShards says whether served shards have a standby, and whether one of those is open.
type registeredShards struct{ any, open bool }

func (m *Machine) findRegistered() (found registeredShards) {
	for s, h := range m.state.Shards {
		if role := m.role(shard.ID(s)); role.HasStandby() && h.Status.Serves() {
			found.any = true
			found.open = found.open || !role.Closed()
		}
	}
	return found
}

// HasStandby says whether one has registered with a served shard.
func (v *View) HasStandby() bool { return v.registered.any }

// OpenWithStandby says whether the entry of EncodeUnconfirm would close a shard.
func (v *View) OpenWithStandby() bool { return v.registered.open }
