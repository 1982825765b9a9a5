package machine

import (
	"shardkv/group/databases"
	"shardkv/internal/changes"
	"shardkv/internal/logtime"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// Config is what a group is born with.
type Config struct {
	GID   shard.GID
	Epoch uint64       // of the group, as the ctrler created it; see shard.Group
	Base  shard.Config // the newest config when it was created; the group owns nothing there
}

// Machine is the state of a group beside its rows: everything that an entry
// needs without reading. One goroutine at a time uses it.
type Machine struct {
	state   migrate.State
	version version.Cluster
	clock   int64
	offset  logtime.Offset
	barrier uint64        // see EncodeBarrier; 0 = none
	dedup   []shard.Dedup // by shard; the rows 'l' in memory
	due     []int64       // by shard: time of its first hint, 0 = none
	since   []int64       // by shard: log time at which it moved in; 0 = not since this machine was made
	lastID  []uint64      // by shard; the rows 'n' in memory
	next    int64         // not above the least due of the shards that expire; 0 = none
	resume  []byte        // the hint at which a Tick last reached its limit; its shard has none below it
	hinted  int64         // see Hinted
	idle    laneQueue     // lanes of served shards by last use
	tracked []shard.ID    // the shards that have a journal
	view    *View         // the published one; nil once something changed
	held    []held        // the shards of views; nil once one changed
	reads   rows          // what commands read through
	arena   arena         // for the entry at hand
	slab    slab          // for the rows that it writes
	staging *staging      // for wide batches; nil until the first

	tables  []*databases.Table // by shard; the rows 'f' in memory
	unsaved []shard.ID         // the shards whose tables the entry at hand has changed

	hasCaches   bool // a table may have settings of caches
	cacheWrites writeTimes
	feeds       feeds

	registered registeredShards // it is set with held

	txns    txn.Table // the rows 't' in memory
	watched []bool    // by shard: it may have rows 'w'
	history txn.History

	signal             func(key []byte)                       // see OnSignal
	onChange           func(changes.Record)                   // see OnChange
	wantsNew           func() bool                            // see ReportNewKeys
	upkeep, readUpkeep upkeepFunc                             // see OnUpkeep
	used, readUsed     useFunc                                // see OnUse
	stored             func(db uint8, key []byte, size int64) // see OnStored
}

// New returns the machine of a group that has applied nothing.
func New(c Config) *Machine {
	n := len(c.Base.Owners)
	return &Machine{
		state:   migrate.New(c.GID, c.Epoch, c.Base),
		version: version.Oldest,
		dedup:   make([]shard.Dedup, n),
		due:     make([]int64, n),
		lastID:  make([]uint64, n),
		tables:  make([]*databases.Table, n),
		watched: make([]bool, n),
		since:   make([]int64, n),
	}
}

// OnSignal has f told of each write that may end a blocked client's wait. f must not keep the key.
func (m *Machine) OnSignal(f func(key []byte)) { m.signal = f }

// Clock returns the log time, ms.
func (m *Machine) Clock() int64 { return m.clock }

// Hinted returns an upper bound of the hints that Ticks must follow for the keys
// written since this machine was loaded. It is not replicated state.
func (m *Machine) Hinted() int64 { return m.hinted }

// Num returns the number of the newest config taken.
func (m *Machine) Num() uint64 { return m.state.Config.Num }

// Pending returns what the group's leader owes the world; see migrate.State.
func (m *Machine) Pending() []migrate.Task { return m.state.Pending() }

// Publish returns the view of the entries applied so far. It costs one small
// allocation, and a copy of the shards only after one of them changed.
func (m *Machine) Publish() *View {
	if m.view != nil {
		return m.view
	}
	if m.held == nil {
		m.held = make([]held, len(m.state.Shards))
		m.registered = m.findRegistered()
		for i, h := range m.state.Shards {
			role := m.role(shard.ID(i))
			m.held[i] = held{h.Status, h.Peer, h.Num, h.Birth, m.generations(shard.ID(i)), m.watched[i], role.Closed(), role.Term != 0, role.PointTime()}
		}
	}
	m.view = &View{
		gid: m.state.GID, epoch: m.state.Epoch, config: m.state.Config, repair: m.state.Repair, barrier: m.barrier,
		version: m.version, clock: m.clock, offset: m.offset, shards: m.held, journals: m.journals(),
		txns: m.txns.Snapshot(), history: m.history, upkeep: m.readUpkeep, due: m.next,
		caches: m.sumCaches(), feeds: m.publishFeeds(), used: m.readUsed, registered: m.registered,
	}
	return m.view
}
