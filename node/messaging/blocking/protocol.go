package blocking

import (
	"errors"
	"time"

	"shardkv/internal/kv/condition"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/peercall"
)

const (
	updateBytes = 1 << 20 // an update ends with the change that passes this size
	callTimeout = time.Second
	retryPause  = 50 * time.Millisecond
	renewEvery  = time.Second
	leaseTime   = 4 * renewEvery
	turnTimeout = time.Second
	sweepEvery  = 5 * time.Second // finds what no write signals, such as an expired stream
)

var errOutOfSync = errors.New("the tickets of blocked clients are out of sync")

// A node makes these calls to itself too, so its network needs peercall.WithLoopback.
var (
	updateCall = peercall.New(transport.KindWaitUpdate, peercall.Bytes, peercall.Empty)
	notifyCall = peercall.New(transport.KindWaitNotify, peercall.Bytes, peercall.Empty)
	yieldCall  = peercall.New(transport.KindWaitYield, peercall.Bytes, peercall.Bytes)
)

// update changes the tickets that one node has at one group.
type update struct {
	gid     shard.GID
	seq     uint64
	reset   bool // replaces all earlier updates
	changes []change
}

// change registers or removes a ticket.
type change struct {
	id      uint64
	removed bool
	age     time.Duration // not a time, since the nodes' clocks differ
	cond    condition.Condition
	takes   int // see condition.Takes
}

// The kinds of changes.
const (
	changeRegister        = 0
	changeRemove          = 1
	changeRegisterCounted = 2
)

// appendHeader encodes all but the changes, which follow it.
func (u update) appendHeader(b []byte) []byte {
	return wire.AppendBool(wire.AppendUvarints(b, uint64(u.gid), u.seq), u.reset)
}

func (c change) append(b []byte) []byte {
	switch {
	case c.removed:
		return wire.AppendUvarints(b, c.id, changeRemove)
	case c.takes == 0:
		b = wire.AppendUvarints(b, c.id, changeRegister)
	default:
		b = wire.AppendUvarints(b, c.id, changeRegisterCounted, uint64(c.takes))
	}
	return c.cond.Append(wire.AppendUvarints(b, uint64(c.age)))
}

func readUpdate(b []byte) (update, error) {
	r := wire.NewReader(b)
	u := update{gid: shard.GID(r.Uvarint()), seq: r.Uvarint(), reset: r.Bool()}
	for r.Err() == nil && r.Len() > 0 {
		id, kind := r.Uvarint(), r.Int(changeRegisterCounted)
		c := change{id: id, removed: kind == changeRemove}
		if kind == changeRegisterCounted {
			c.takes = r.Int(condition.MaxTakes)
		}
		if !c.removed {
			c.age, c.cond = time.Duration(r.Uvarint()), condition.Read(r)
		}
		u.changes = append(u.changes, c)
	}
	return u, r.Close()
}

// notice wakes a ticket, or names another group for it.
type notice struct {
	id  uint64
	ask shard.GID // 0: wake
}

func encodeNotices(gid shard.GID, notices []notice) []byte {
	b := wire.AppendUvarints(nil, uint64(gid))
	for _, n := range notices {
		b = wire.AppendUvarints(b, n.id, uint64(n.ask))
	}
	return b
}

func readNotices(b []byte) (gid shard.GID, notices []notice, err error) {
	r := wire.NewReader(b)
	gid = shard.GID(r.Uvarint())
	for r.Err() == nil && r.Len() > 0 {
		notices = append(notices, notice{r.Uvarint(), shard.GID(r.Uvarint())})
	}
	return gid, notices, r.Close()
}
