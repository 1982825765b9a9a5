package txnsim

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/cache"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/version"
)

// TestEviction sets and unsets a cache in database 0 among transactions, flushes and moves. Its leaders
// are careless: they log settings of any age, and propose any keys at any time.
func TestEviction(t *testing.T) {
	want := []string{"evicted", "collection evicted", "volatile key evicted", "locked key spared", "spared after unset", "cache half measured"}
	explore(t, fewSeeds(t), want, func(seed uint64, reached map[string]int) {
		w := &cacheWorld{world: newWorldAt(t, seed, reached, version.Latest), edits: []settings.Caches{{}}}
		w.flushes = true
		if seed%3 == 0 {
			w.spawn(func(p *process) {
				for i := range 14 { // more than one entry measures
					words := []any{"MSET"}
					for j := range 50 { // Longer values would not be in the rows that are measured.
						words = append(words, fmt.Sprint("{a}large", i, "-", j), strings.Repeat("x", 18_000))
					}
					p.plain(command(words...))
				}
				p.plain(command("SET {a}long", strings.Repeat("x", 900_000)))
			})
			w.finishProcesses()
		}
		for i := range steps {
			if len(w.processes) < 4 {
				w.spawn(pick(w.world, (*process).flusher, (*process).client, (*process).client, (*process).client))
			}
			w.step()
			switch g := pick(w.world, w.groups...); {
			case i%200 == 0:
				w.edit()
			case i%200 < 80 && w.chance(25):
				g.commit(machine.EncodeCaches(0, pick(w.world, w.newest(), pick(w.world, w.edits...))))
				w.checkUsage(g)
				w.confirm()
			case w.chance(5):
				g.passTime()
			case w.chance(15):
				w.evict(g)
			}
		}
		w.settle()
	})
}

type cacheWorld struct {
	*world
	edits     []settings.Caches
	confirmed map[int]bool   // the shards that have reported the newest edit
	samples   [groups]sample // for each group's next entry
}

type sample struct {
	seen    int64
	victims []cache.Victim
	grant   cache.Grant
}

func (w *cacheWorld) newest() settings.Caches { return w.edits[len(w.edits)-1] }

func (w *cacheWorld) edit() {
	c := settings.Cache{Size: pick[int64](w.world, 0, 6, 600), Volatile: w.chance(30)}
	w.edits = append(w.edits, w.newest().With(c, 0))
	w.confirmed = map[int]bool{}
}

// confirm asks a replica, as `cache set` does until all shards have the edit.
func (w *cacheWorld) confirm() {
	g := pick(w.world, w.groups...)
	if report := pick(w.world, g.leader, g.follower).Publish().CacheReport(); report.Num >= w.newest().Num {
		for _, s := range report.Shards {
			w.confirmed[s] = true
		}
	}
}

// eachStored calls fn for the keys of database 0 that a group serves, expired ones too.
func (g *group) eachStored(fn func(key []byte, v kv.Value)) {
	view := g.leader.Publish()
	for _, s := range view.CacheReport().Shards {
		view.KeysFrom(&g.leader.rows, shard.ID(s), nil, func(db uint8, key []byte, v kv.Value) bool {
			if db == 0 {
				fn(key, v)
			}
			return true
		})
	}
}

func (w *cacheWorld) checkUsage(g *group) {
	u := g.leader.Publish().Cache(0)
	if g.leader.Publish().WantsCaches(settings.Caches{}) {
		w.reached["cache half measured"]++
	}
	if !u.Exact {
		return
	}
	var keys, bytes int64
	g.eachStored(func(key []byte, v kv.Value) {
		keys++
		bytes += cache.SizeOf(key, v)
	})
	if keys != u.Keys || bytes != u.Bytes {
		w.fail("USAGE", "group %d has %d keys with %d bytes, and counts %+v", g.gid, keys, bytes, u)
	}
}

// sample chooses any keys, with the values that the group serves.
func (w *cacheWorld) sample(g *group) sample {
	view := g.leader.Publish()
	next := sample{seen: view.Clock()}
	if share := view.Cache(0).Allowance; w.chance(50) {
		next.grant = cache.Grant{Share: share, Allowance: pick(w.world, share/2, 2*share), Evicts: true}
	}
	for range 4 {
		key := []byte(pick(w.world, pick(w.world, counters, collections)...))
		var v kv.Value
		if s := shard.Of(key, shards); view.Accepts(s) == machine.OK {
			v, _ = view.Keyspace(&g.leader.rows, s).Get(0, key)
		}
		next.victims = append(next.victims, cache.VictimOf(key, v))
	}
	return next
}

// evict proposes the keys of an earlier sample, and deletes those from the oracle that are gone.
func (w *cacheWorld) evict(g *group) {
	before := g.leader.Publish()
	stored := func(key []byte) (kv.Value, bool) {
		return before.Keyspace(&g.leader.rows, shard.Of(key, shards)).Get(0, key)
	}
	var keys [][]byte
	values := map[string]kv.Value{}
	earlier := w.samples[g.gid-1]
	w.samples[g.gid-1] = w.sample(g)
	for _, victim := range earlier.victims {
		key := victim.Key
		keys = append(keys, key)
		if v, found := stored(key); found {
			values[string(key)] = v
		}
	}
	entry := machine.EncodeEvict(0, 0, earlier.seen, earlier.victims)
	usage := before.Cache(0)
	if earlier.grant.Evicts {
		entry = earlier.grant.Append(entry)
		usage.Exact = usage.Exact && usage.Allowance == earlier.grant.Share // A void grant has no surplus.
		usage.Allowance = earlier.grant.Allowance
	}
	g.commit(entry)
	w.checkUsage(g)

	answered := len(w.confirmed) == shards
	setting, isCache := w.newest().Find(0)
	surplus := usage.Surplus()
	for _, key := range keys {
		v, existed := values[string(key)]
		delete(values, string(key))
		locked := before.Transactions().Blocks(kv.Key{Name: string(key)}, true)
		switch _, exists := stored(key); {
		case !existed:
		case exists && answered && !isCache:
			w.reached["spared after unset"]++
		case exists && surplus > 0 && locked:
			w.reached["locked key spared"]++
		case exists:
		case locked:
			w.fail("EVICTED", "%s is gone although a transaction has locked it", key)
		case answered && (!isCache || setting.Volatile && v.ExpireAt == 0):
			w.fail("EVICTED", "%s is gone under the settings %+v", key, w.newest())
		case surplus <= 0:
			w.fail("EVICTED", "%s is gone from a cache that has room", key)
		default:
			surplus -= cache.SizeOf(key, v)
			w.oracle.apply(kv.Write{Key: key, Delete: true})
			w.reached["evicted"]++
			w.reached["collection evicted"] += int(min(v.Len, 1))
			if answered && setting.Volatile {
				w.reached["volatile key evicted"]++
			}
		}
	}
}
