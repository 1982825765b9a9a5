// Package publish makes what a replica has applied visible to its readers, and wakes
// those who wait for a change.
package publish

import (
	"sync/atomic"

	"shardkv/group/machine"
	"shardkv/internal/base/wake"
	"shardkv/internal/changes"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// State is what readers see: one point of the log. It is never changed.
type State struct {
	Index  uint64
	View   *machine.View
	Tasks  []migrate.Task // what the group owes
	Expiry int64          // log time at which the next key may expire, ms; 0 = none
	Hinted int64          // see machine.Machine.Hinted

	Changes changes.Window // the records of the newest entries
}

// Publisher holds the newest State. Only the goroutine that applies entries uses Ring, Note and Publish.
type Publisher struct {
	// Signal is told of the noted keys once their writes are visible, and whether shards
	// have moved; see group.Config.Signal. Optional.
	Signal func(hashes []uint64, moved bool)

	Due      wake.Signal // the time of the next expiry changed
	Moved    wake.Signal // the shards' states or the group's tasks changed
	Unlocked wake.Signal // a transaction may have released locks
	Recorded wake.Signal // the change stream may have grown
	Fed      wake.Signal // the feeds may have work for the relay

	Ring *changes.Ring // of the machine that is published; optional

	state atomic.Pointer[State]
	noted []uint64 // for the next Signal
}

// Load returns the newest State.
func (p *Publisher) Load() *State { return p.state.Load() }

// Note keeps a key until its write is published.
func (p *Publisher) Note(key []byte) { p.noted = append(p.noted, kv.Hash48(key)) }

// Publish makes the machine's state visible as that of index. owed says that the
// group's tasks and shards may have changed.
func (p *Publisher) Publish(m *machine.Machine, index uint64, owed bool) {
	last, next := p.Load(), &State{Index: index, View: m.Publish(), Hinted: m.Hinted()}
	if p.Ring != nil {
		next.Changes = p.Ring.Window()
	}
	next.Expiry, _ = m.NextExpiry()
	if last != nil && !owed {
		next.Tasks = last.Tasks
	} else {
		next.Tasks = m.Pending()
	}
	p.state.Store(next)
	p.Recorded.Wake()
	moved := last == nil || owed && !sameRoutes(last.View, next.View)
	if p.Signal != nil && (moved || len(p.noted) > 0) {
		p.Signal(p.noted, moved)
	}
	p.noted = p.noted[:0]
	if last != nil && !last.View.Transactions().Empty() {
		p.Unlocked.Wake()
	}
	if owed || last == nil {
		p.Moved.Wake()
	}
	if last == nil || last.View.Feeds() != next.View.Feeds() {
		p.Fed.Wake()
	}
	if last == nil || last.Expiry != next.Expiry {
		p.Due.Wake()
	}
}

func sameRoutes(a, b *machine.View) bool {
	for s := range shard.ID(b.Shards()) {
		if a.Accepts(s) != b.Accepts(s) || a.Ask(s) != b.Ask(s) {
			return false
		}
	}
	return true
}
