package group

import (
	"bytes"
	"context"
	"path/filepath"

	"shardkv/group/eviction"
	"shardkv/group/machine"
	"shardkv/internal/backup"
	"shardkv/internal/cache"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/store"
)

// maxRecencyBytes bounds the memory in which a replica notes the use of keys.
const maxRecencyBytes = 256 << 20

// recencyFile, in Config.Dir, has those notes while the replica is closed.
const recencyFile = "recency"

// smallValue is the mean size up to which a sample reads the values. They share the blocks of their keys.
const smallValue = 2 << 10

// Caches returns what keeps the group's caches within their sizes.
func (g *Group) Caches() *eviction.Evictor { return g.evictor }

// startRecency keeps the order of eviction from now until the replica closes, and for its next start.
func (g *Group) startRecency() {
	file := filepath.Join(g.cfg.Dir, recencyFile)
	g.evictor.Load(file)
	g.wg.Go(func() {
		g.evictor.Maintain(g.ctx, g.GID())
		if err := g.evictor.Save(file); err != nil {
			g.cfg.Log.Warn("the order of eviction was not saved", "group", g.GID(), "err", err)
		}
	})
}

// The methods below make a source an eviction.Replica.

func (s source) RecencyBytes() int64 { return s.g.cfg.Shared.Recency.Limit(maxRecencyBytes) }

func (s source) LogTime() int64   { return s.g.logTime() }
func (s source) EntryTime() int64 { return s.g.mach.Clock() }

func (s source) Tick(ctx context.Context) (machine.Result, error) { return s.g.expire(ctx) }

func (s source) ReadCache(db uint8, fn func(cache.Keyspace)) error {
	return s.Read(func(view *machine.View, rows *store.View) {
		keys := cache.Keyspace{Usage: view.Cache(db), Clock: view.Clock(), KeysByShard: view.CacheReport().KeysByShard[db]}
		var r machine.Reader = keyReader{rows}
		if keys.Volatile || keys.Bytes < keys.Keys*smallValue {
			r = rows
		}
		keys.Walk = func(id shard.ID, position uint64, limit int, visit func([]byte, kv.Value)) (uint64, bool) {
			return view.Walk(r, id, db, position, limit, visit)
		}
		keys.Get = func(name []byte) (kv.Value, bool) {
			id := view.Config().Map().Of(name)
			if view.Accepts(id) != machine.OK {
				return kv.Value{}, false
			}
			v, found := view.Keyspace(rows, id).Get(db, name)
			return v, found && !kv.Expired(v, keys.Clock)
		}
		keys.Busy = func(name []byte) bool { return s.g.mustStay(view, db, name) }
		fn(keys)
	})
}

// mustStay says whether a restore or a transaction would fail if a key were evicted.
func (g *Group) mustStay(view *machine.View, db uint8, name []byte) bool {
	if db == backup.MarkerDB && bytes.HasPrefix(name, []byte(backup.MarkerPrefix)) {
		return true
	}
	if g.reserved.Empty() && view.Transactions().Empty() {
		return false
	}
	key := kv.Key{DB: db, Name: string(name)}
	return g.reserved.Taken(key, txn.Owner{}) || view.Transactions().Blocks(key, true)
}

func (s source) LogCaches(ctx context.Context, c settings.Caches) error {
	_, err := s.g.entry(ctx, func(stamp int64) []byte { return machine.EncodeCaches(stamp, c) })
	return err
}

func (s source) Evict(ctx context.Context, db uint8, seen int64, victims []cache.Victim, grant cache.Grant) (machine.Result, error) {
	g := s.g
	before := g.published.Load()
	if _, full := g.disks.Shortage(); full {
		return machine.Result{}, eviction.ErrDiskFull
	}
	if before.View.Barrier() != 0 {
		return machine.Result{}, nil
	}
	res, err := g.entry(ctx, func(stamp int64) []byte {
		return grant.Append(machine.EncodeEvict(stamp, db, seen, victims))
	})
	g.counts.MarkChanged(before.View.Shards(), before.Index)
	if g.cfg.Evicted != nil {
		g.cfg.Evicted(db, res.Keys)
	}
	return res, err
}
