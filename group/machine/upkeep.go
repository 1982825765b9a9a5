package machine

import (
	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// upkeepReminder is how often, in ms, a Tick reports a key for which a write has left upkeep.
// So the work survives the node that was doing it, and follows a move.
const upkeepReminder = 4000

// upkeepFunc is told of a key that needs kv.UpkeepCommand.
type upkeepFunc func(db uint8, key []byte)

// OnUpkeep has functions told of keys that need kv.UpkeepCommand: applied when an entry meets one,
// and read, from any goroutine, when a read does. They must not keep the key.
func (m *Machine) OnUpkeep(applied, read func(db uint8, key []byte)) {
	m.upkeep, m.readUpkeep, m.view = applied, read, nil
}

func (f upkeepFunc) report(v version.Cluster, db uint8, key []byte, header kv.Value) {
	if header.Type != kv.String && f != nil && v >= version.LargeCollections && header.NeedsUpkeep() {
		f(db, key)
	}
}

// nextVisit returns the log time at which a Tick must visit a key, or 0.
func (m *Machine) nextVisit(v kv.Value) int64 {
	if at := m.clock + upkeepReminder; v.Layout.Unfinished() && (v.ExpireAt == 0 || at < v.ExpireAt) {
		return at
	}
	if at := max(v.FieldTimes().First.At, m.clock); v.HasFieldTimes() && (v.ExpireAt == 0 || at < v.ExpireAt) {
		return at
	}
	return v.ExpireAt
}
