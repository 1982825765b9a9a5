package machine

import (
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/standby"
	"shardkv/internal/version"
)

// These are part of the log's format.
const (
	// closedClock is the time by which a closed shard executes commands, so that nothing has expired for them.
	closedClock = 1
	// heldExpiry is by how many ms a collection's expiry must precede a standby's point before it is deleted
	// there. That is more than the log times of the primary's groups differ.
	heldExpiry = 60 * 60 * 1000
)

var (
	replyStandby   = kv.ErrorReply(kv.TextStandby)
	replyStaleTerm = kv.ErrorReply(kv.TextStaleTerm)
)

func (m *Machine) role(s shard.ID) *standby.State {
	if t := m.tables[s]; t != nil {
		return &t.Role
	}
	return &neverClosed
}

var neverClosed standby.State

func (m *Machine) closed(s shard.ID) bool { return m.role(s).Closed() }

// changeRole executes the command of a standby.Change.
func (m *Machine) changeRole(tx Tx, s shard.ID, c kv.Command) kv.Reply {
	change, ok := standby.ReadChange(c)
	if !ok || change.Next.Stale && m.version < version.ClockOffset || change.Next.Registration != 0 && m.version < version.Terms {
		return kv.ErrorReply(kv.TextSyntax)
	}
	if m.role(s).Term != change.Term {
		return replyStaleTerm
	}
	if change.Empty != (kv.DBSet{}) {
		if answer := m.flush(tx, s, change.Empty); answer != kv.FlushDone {
			return kv.IntReply(answer)
		}
	}
	if key := []byte(kv.FunctionKey); change.Empty.Has(kv.FunctionDB) && m.shardOf(key) == s {
		m.write(tx, s, kv.Write{DB: kv.FunctionDB, Key: key, Delete: true}, 0)
	}
	m.setRole(s, change.Next)
	return kv.IntReply(kv.FlushDone)
}

func (m *Machine) setRole(s shard.ID, next standby.State) {
	m.table(s).Role = next
	m.tableChanged(s)
	m.view = nil
	m.held = nil
}

// refusal returns the reply to a command that the role of its shard does not allow. A repeated ONCE
// gets its stored reply, since its client would otherwise run it again at the other site.
func (m *Machine) refusal(s shard.ID, c *kv.Command) (_ kv.Reply, refused bool) {
	role := m.role(s)
	switch {
	case c.Op == kv.OpApply:
		return replyStaleTerm, !role.Applies(c.Term())
	case !role.Closed() || c.Op == kv.OpUpkeep || c.Op == kv.OpSetRole:
		return kv.Reply{}, false
	case c.Once != nil:
		if stored, repeated := (kv.Env{Version: m.version, Now: m.clock}).Replay(&m.reads, c.Once); repeated {
			return stored, true
		}
	}
	return replyStandby, true
}

// holdsExpired says whether a closed shard keeps a collection or its fields after their time. The
// primary may have prolonged them, and the point that says so has only what has changed.
func (m *Machine) holdsExpired(s shard.ID, v kv.Value) bool {
	due := kv.Expired(v, m.clock) || v.FieldTimes().Due(m.clock)
	return due && m.closed(s) && v.Type != kv.String && !kv.Expired(v, min(m.clock, m.offset.ToLog(m.role(s).PointTime())-heldExpiry))
}

// Closed says whether a shard refuses clients.
func (v *View) Closed(s shard.ID) bool { return v.shards[s].closed }

// WasClosed says whether a shard has ever been closed, so that its keys may come from another cluster.
func (v *View) WasClosed(s shard.ID) bool { return v.shards[s].wasClosed }

// Standby says whether served shards are closed, and returns the time of their oldest point, or 0.
func (v *View) Standby() (closed bool, point int64) {
	for _, h := range v.shards {
		if !h.closed || !h.status.Serves() {
			continue
		}
		if !closed || h.point < point {
			point = h.point
		}
		closed = true
	}
	return closed, point
}

// readRole answers kv.OpGetRole with an encoded standby.State.
func (v *View) readRole(r Reader, s shard.ID) kv.Reply {
	var role standby.State
	if t := v.table(r, s); t != nil {
		role = t.Role
	}
	return kv.BulkReply(role.Append(nil))
}
