package machine

import (
	"fmt"
	"slices"

	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/internal/logtime"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

// Step is Apply for an entry that this program has made; it panics on any other.
func (m *Machine) Step(tx Tx, entry []byte) Result {
	res, err := m.Apply(tx, entry)
	if err != nil {
		panic(err)
	}
	return res
}

// Apply applies one entry. What a client or a peer can send is refused in the
// Result. An entry that does not decode is a version.ErrUnknown, since the log
// has verified its checksum; nothing of it is applied, and the caller must apply
// no later one. The transaction must be committed or dropped together with the
// machine.
func (m *Machine) Apply(tx Tx, entry []byte) (Result, error) {
	res := Result{Num: m.Num(), Clock: m.clock}
	if len(entry) == 0 {
		return res, nil
	}
	r := wire.NewReader(entry)
	r.Version(entryVersion, "entry")
	kind := Kind(r.Byte())
	stamp := r.Varint()
	if kind == TermStart || kind >= kinds {
		r.Fail("kind %d", kind)
	}
	d := m.decode(kind, r)
	defer m.arena.empty()
	if err := r.Close(); err != nil {
		return res, fmt.Errorf("%v entry: %w: %w", kind, err, version.ErrUnknown)
	}
	m.advance(tx, stamp)
	res.Kind = kind
	if len(m.tracked) > 0 {
		journal := &journalTx{Tx: tx, m: m}
		defer journal.finish()
		tx = journal
	}
	if kind.pausable() && m.state.Repair.Paused() {
		res.Outcome, res.Clock = migrate.Early, m.clock
		return res, nil
	}
	if kind == Configs || kind == Repair || kind == Barrier {
		m.splitIntents(tx, m.txns.Wide()...)
	}
	switch kind {
	case Repair:
		res.Outcome = m.repair(tx, d.order)
	case Batches:
		m.execute(tx, d.batches, &res)
	case Tick:
		res.Expired, res.Keys, res.More = m.expire(tx, d.reserved)
	case Configs:
		res.Outcome = m.configure(tx, d.configs)
	case Chunks:
		res.Outcome = all(d.chunks, func(c Chunk) migrate.Outcome { return m.install(tx, c) })
	case Drop:
		res.Outcome = all(d.lost.Shards, func(s shard.ID) migrate.Outcome { return m.drop(tx, s, d.lost) })
	case Served:
		res.Outcome = all(d.lost.Shards, func(s shard.ID) migrate.Outcome { return m.served(tx, s, d.lost.Num) })
	case Freeze:
		res.Outcome = m.freeze(tx, d.lost)
	case Upgrade:
		res.Outcome = m.upgrade(tx, d.version)
	case SetOffset:
		res.Outcome = m.setOffset(tx, d.offset)
	case Unconfirm:
		res.Outcome = m.unconfirm()
	case Barrier:
		res.Outcome = m.changeBarrier(tx, d.barrier)
	case Count:
		res.Outcome = m.startCounting(tx, d.place.Shard)
	case Caches:
		res.Outcome = m.setCaches(tx, d.caches)
	case Evict:
		m.evict(tx, d.eviction, &res)
	case Feeds:
		res.Outcome = m.setFeeds(tx, d.feeds, d.random)
	case Relayed:
		res.Outcome = m.trimOutboxes(tx, d.marks)
	case Track:
		res.Outcome = m.track(tx, d.place, d.journal)
	case Cutover:
		res.Outcome = m.cutover(tx, d.place)
	}
	m.saveTables(tx)
	m.saveOutboxes(tx)
	res.Num, res.Clock = m.Num(), m.clock
	return res, nil
}

// all does a step with each of a list; one that is refused does not keep the
// others from it.
func all[T any](list []T, step func(T) migrate.Outcome) migrate.Outcome {
	out := migrate.Already
	for _, x := range list {
		out = out.With(step(x))
	}
	return out
}

// decoded is the body of an entry; its kind says which fields are set.
type decoded struct {
	batches []Batch
	configs []shard.Config
	order   migrate.Order
	chunks  []Chunk
	lost    migrate.Lost
	version version.Cluster
	place   migrate.Place
	journal migrate.Journal
	barrier barrierChange
	offset  logtime.Offset

	reserved txn.Reserved
	caches   settings.Caches
	eviction eviction
	feeds    feed.List
	random   uint16
	marks    feed.Delivery
}

// decode reads a whole entry before anything of it is applied.
func (m *Machine) decode(kind Kind, r *wire.Reader) (d decoded) {
	switch kind {
	case Batches:
		n := r.Count(1)
		m.arena.batches = slices.Grow(m.arena.batches, min(n, MaxBatch))
		for range n {
			sub := wire.NewReader(r.Bytes())
			b := m.arena.readBatch(sub, kv.ReadLogged)
			if err := sub.Close(); err != nil {
				r.Fail("batch of lane %v: %v", b.Lane, err)
				return d
			}
			m.arena.batches = append(m.arena.batches, b)
		}
		d.batches = m.arena.batches
	case Tick:
		d.reserved = txn.ReadReserved(r)
	case Repair:
		d.order = migrate.ReadOrder(r)
	case Configs:
		n := r.Count(4)
		if n > MaxConfigs {
			r.Fail("%d configs", n)
			return d
		}
		for range n {
			d.configs = append(d.configs, shard.ReadConfig(r))
		}
	case Chunks:
		d.chunks = ReadChunks(r)
	case Drop, Served, Freeze:
		d.lost = migrate.ReadLost(r)
	case Upgrade:
		d.version = r.ClusterVersion()
	case SetOffset:
		d.offset = logtime.ReadOffset(r)
	case Barrier:
		d.barrier = barrierChange{r.Uint64(), r.Bool()}
	case Count:
		d.place.Shard = shard.ReadID(r)
	case Caches:
		d.caches = settings.ReadCaches(r)
	case Evict:
		d.eviction = readEviction(r)
	case Feeds:
		d.feeds = feed.ReadList(r)
		d.random = r.Uint16()
	case Relayed:
		d.marks = feed.ReadDelivery(r, len(m.state.Shards))
	case Track, Cutover:
		d.place = migrate.Place{Shard: shard.ReadID(r), Cursor: migrate.ReadCursor(r)}
		if kind == Track {
			d.journal = migrate.Journal{ID: r.Uvarint(), Limit: r.Uvarint()}
		}
	}
	return d
}

// advance moves the clock to a stamp, never back.
func (m *Machine) advance(tx Tx, stamp int64) {
	if stamp > m.clock {
		m.clock = stamp
		m.view = nil
		m.putGroup(tx)
	}
}

// upgrade raises the group's cluster version, and never lowers it.
func (m *Machine) upgrade(tx Tx, to version.Cluster) migrate.Outcome {
	if to <= m.version {
		return migrate.Already
	}
	if m.version < version.HintSweeps && to >= version.HintSweeps {
		m.sweepOldHints(tx)
	}
	m.version, m.view = to, nil
	m.putGroup(tx)
	return migrate.Done
}
