package machine

import (
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/standby"
	"shardkv/internal/txn"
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

var replyStaleTerm = kv.ErrorReply(kv.TextStaleTerm)

// closedVerdict returns that of a closed shard with a standby.State.PointTime.
func closedVerdict(point int64) txn.Verdict {
	if point == standby.UnconfirmedTime {
		return txn.Unconfirmed
	}
	return txn.Closed
}

func closedReply(point int64) kv.Reply { return kv.ErrorReply(closedVerdict(point).Err().Error()) }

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
	if !ok || change.Next.Stale && m.version < version.ClockOffset || change.Next.NeedsTerms() && m.version < version.Terms {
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
	if m.closed(s) && !change.Next.Closed() && m.version >= version.ParkedHints {
		m.table(s).BeginSweep() // which brings the parked hints forward
		m.hintTable(tx, s)
	}
	m.setRole(s, change.Next)
	return kv.IntReply(kv.FlushDone)
}

func (m *Machine) setRole(s shard.ID, next standby.State) {
	if next.Closed() {
		m.stopOutboxes(s)
	}
	m.feedsChanged()
	m.table(s).Role = next
	m.tableChanged(s)
	m.view = nil
	m.held = nil
}

// answersRepeats says whether a closed shard gives a repeated ONCE its stored reply, so that its client need not
// go to the other site. It does only if a point has the write, or the final one will.
func answersRepeats(role *standby.State, v version.Cluster) bool {
	switch role.Role {
	case standby.Demoted:
		return true
	case standby.Standby, standby.Promoting:
		return role.Point.Number > 0 || v < version.ReplacedRecords
	}
	return v < version.ReplacedRecords
}

// refusal returns the reply to a command that the role of its shard does not allow.
func (m *Machine) refusal(s shard.ID, c *kv.Command) (_ kv.Reply, refused bool) {
	role := m.role(s)
	switch {
	case c.Op == kv.OpApply:
		return replyStaleTerm, !role.Applies(c.Term())
	case !role.Closed() || c.Op == kv.OpUpkeep || c.Op == kv.OpSetRole:
		return kv.Reply{}, false
	case c.Once != nil && answersRepeats(role, m.version):
		if stored, repeated := (kv.Env{Version: m.version, Now: m.clock}).Replay(&m.reads, c.Once); repeated {
			return stored, true
		}
	}
	return closedReply(role.PointTime()), true
}

// holdsExpired says whether a closed shard keeps a collection or its fields after their time. The
// primary may have prolonged them, and the point that says so has only what has changed.
func (m *Machine) holdsExpired(s shard.ID, v kv.Value) bool {
	due := kv.Expired(v, m.clock) || v.FieldTimes().Due(m.clock)
	return due && m.closed(s) && v.Type != kv.String && !kv.Expired(v, min(m.clock, m.offset.ToLog(m.role(s).PointTime())-heldExpiry))
}

// nextHeldVisit returns when a Tick returns to a key that holdsExpired. Its hint is parked, so that an idle standby logs nothing.
func (m *Machine) nextHeldVisit() int64 {
	if m.version < version.ParkedHints {
		return m.clock + lockedRecheck
	}
	return m.clock + heldExpiry
}

// refusesRead says whether the role of a shard keeps a transaction from reading a key.
func (v *View) refusesRead(r Reader, s shard.ID, key kv.Key) bool {
	if !v.Closed(s) {
		return false
	}
	t := v.table(r, s)
	return !key.IsRecord() || t == nil || !answersRepeats(&t.Role, v.version)
}

// Closed says whether a shard refuses clients.
func (v *View) Closed(s shard.ID) bool { return v.shards[s].closed }

// Unconfirmed says whether a shard waits for its confirmation.
func (v *View) Unconfirmed(s shard.ID) bool { return v.shards[s].point == standby.UnconfirmedTime }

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
