package machine

import (
	"slices"

	"shardkv/internal/changes"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// EncodeRepair makes the entry that takes a step of a repair.
func EncodeRepair(stamp int64, o migrate.Order) []byte { return o.Append(head(Repair, stamp, 0)) }

// EncodeRecovered makes the entry that a survivor must apply before it leads a
// recovered group. Each recovery of a group has a higher generation.
func EncodeRecovered(generation uint64) []byte {
	return EncodeRepair(0, migrate.Order{Kind: migrate.Recover, Generation: generation})
}

// pausable says whether a paused group refuses entries of this kind.
func (k Kind) pausable() bool {
	return k != Batches && k != Tick && k != Upgrade && k != Repair && k != Barrier && k != Caches && k != Evict && k != SetOffset &&
		k != Feeds && k != Relayed && k != Unconfirm
}

func (m *Machine) repair(tx Tx, o migrate.Order) migrate.Outcome {
	before := slices.Clone(m.state.Shards)
	if out := m.state.Execute(o); out != migrate.Done {
		return out
	}
	if !slices.Equal(before, m.state.Shards) {
		m.emit(changes.Record{Kind: changes.Repaired})
	}
	for i, old := range before {
		s, h := shard.ID(i), m.state.Shards[i]
		if h != old {
			m.moved(tx, s)
		}
		if h.Birth != old.Birth {
			m.forget(s)
			m.due[s] = 0
		} else if h.Status.Serves() && !old.Status.Serves() {
			m.watchLanes(s)
			m.stopOutboxes(s) // The copy may lack writes whose events were relayed.
		}
		if h.Status != migrate.Pulling && m.closed(s) {
			m.setRole(s, m.role(s).Recovered())
		}
	}
	m.unwatchLanes()
	m.findNext()
	m.version = max(m.version, version.Recovery) // a survivor may have missed the upgrade
	m.putGroup(tx)
	tx.Put([]byte{configRow}, m.state.Config.Append(nil))
	m.view, m.held = nil, nil
	return migrate.Done
}

// Repair returns the group's part in a repair.
func (v *View) Repair() migrate.Repair { return v.repair }

// Inventory lists what the group holds.
func (v *View) Inventory() migrate.Inventory {
	s := migrate.New(v.gid, v.epoch, v.config)
	s.Repair = v.repair
	for i := range s.Shards {
		s.Shards[i] = v.Shard(shard.ID(i))
	}
	return s.Inventory()
}
