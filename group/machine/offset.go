package machine

import (
	"shardkv/internal/logtime"
	"shardkv/internal/shard"
	"shardkv/internal/standby"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// EncodeSetOffset makes the entry that says how far log time is ahead of the clocks.
func EncodeSetOffset(stamp int64, to logtime.Offset) []byte {
	return to.Append(head(SetOffset, stamp, 0))
}

// setOffset changes no stored time, only how absolute times are converted from now on.
func (m *Machine) setOffset(tx Tx, to logtime.Offset) migrate.Outcome {
	if m.version < version.ClockOffset {
		return migrate.Invalid
	}
	if !to.Replaces(m.offset) {
		return migrate.Already
	}
	if to.Num != m.offset.Num {
		m.markStale()
	}
	m.offset = to
	m.view = nil
	m.putGroup(tx)
	return migrate.Done
}

// markStale makes a standby load a full point. It has converted the primary's expiry
// times by a wrong clock, and may have deleted keys early.
func (m *Machine) markStale() {
	for s := range shard.ID(len(m.state.Shards)) {
		if role := m.role(s); role.Role == standby.Standby && m.state.Shards[s].Status.Serves() {
			m.setRole(s, role.MarkStale())
		}
	}
}

// Offset returns how far log time is ahead of the clocks.
func (v *View) Offset() logtime.Offset { return v.offset }

// The views of keys implement kv.Converter.

func (v *rows) Offset() logtime.Offset          { return v.offset }
func (g *groupRows) Offset() logtime.Offset     { return g.view.offset }
func (st *staging) Offset() logtime.Offset      { return st.m.offset }
func (c *CommittedKeys) Offset() logtime.Offset { return c.view.offset }
