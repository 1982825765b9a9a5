package cache

import (
	"container/list"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/btree"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

const modelShards = 8

// model is a cache that holds so many keys, which count one byte each.
type model struct {
	usage   Usage
	memory  int64
	shards  [modelShards]*btree.BTreeG[hashedKey]
	recency [modelShards]Recency
	now     int64
	picker  Picker
}

type hashedKey struct {
	hash uint64
	key  string
}

func newModel(keys int64) *model {
	m := &model{usage: Usage{Allowance: keys, Exact: true}, memory: 1 << 30}
	for s := range m.shards {
		m.shards[s] = btree.NewG(16, func(a, b hashedKey) bool { return a.hash < b.hash })
	}
	return m
}

// keyspace shows the keys that begin with "ttl" as expiring, and those with "busy" as busy.
func (m *model) keyspace() Keyspace {
	walk := func(s shard.ID, position uint64, limit int, fn func([]byte, kv.Value)) (next uint64, done bool) {
		m.shards[s].AscendGreaterOrEqual(hashedKey{hash: position}, func(k hashedKey) bool {
			if limit == 0 {
				next = k.hash
				return false
			}
			limit--
			fn([]byte(k.key), kv.Value{ExpireAt: int64(strings.Count(k.key, "ttl"))})
			return true
		})
		return next, next == 0
	}
	busy := func(key []byte) bool { return strings.HasPrefix(string(key), "busy") }
	keys := Keyspace{Usage: m.usage, Clock: m.now, Walk: walk, Busy: busy}
	keys.LastUse = func(s shard.ID, hash uint64) int64 { return m.recency[s].LastUse(hash) }
	for s := range m.shards {
		keys.KeysByShard = append(keys.KeysByShard, int64(m.shards[s].Len()))
	}
	return keys
}

func (m *model) store(key string) (hit bool) {
	hash := kv.Hash48([]byte(key))
	s := shard.Of([]byte(key), modelShards)
	m.now++
	m.recency[s].Recount(int64(m.shards[s].Len()))
	m.recency[s].Fit(float64(m.memory) / float64(m.usage.Allowance*BytesPerKey))
	m.recency[s].Touch(hash, m.now)
	if _, hit = m.shards[s].ReplaceOrInsert(hashedKey{hash, key}); !hit {
		m.usage.Keys++
		m.usage.Bytes++
	}
	return hit
}

func (m *model) use(key string) (hit bool) {
	hit = m.store(key)
	for m.usage.Over() {
		victims := m.picker.Pick(m.keyspace()).Victims
		for _, v := range victims[:min(len(victims), int(m.usage.Surplus()))] {
			m.shards[shard.Of(v.Key, modelShards)].Delete(hashedKey{hash: kv.Hash48(v.Key)})
			m.usage.Keys--
			m.usage.Bytes--
		}
	}
	return hit
}

// exactLRU returns the use function of the naive twin.
func exactLRU(keys int) func(string) bool {
	order, places := list.New(), map[string]*list.Element{}
	return func(key string) bool {
		if e := places[key]; e != nil {
			order.MoveToFront(e)
			return true
		}
		places[key] = order.PushFront(key)
		if order.Len() > keys {
			delete(places, order.Remove(order.Back()).(string))
		}
		return false
	}
}

func TestHitRateIsCloseToExactLRU(t *testing.T) {
	const keys, requests = 16_000, 200_000
	for _, c := range []struct {
		name       string
		driftEvery int
		memory     int64
		margin     float64
	}{
		{"steady", requests, 1 << 30, 1},
		{"drifting", 10, 1 << 30, 1},
		{"drifting, with eight bytes for a key", 10, 8 * keys, 2},
		{"drifting, with two bytes for a key", 10, 2 * keys, 2},
	} {
		m, twin := newModel(keys), exactLRU(keys)
		m.memory = c.memory
		zipf := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.01, 20, 20*keys)
		var got, want float64
		for i := range requests {
			key := fmt.Sprint(i/c.driftEvery - int(zipf.Uint64()))
			if m.use(key) {
				got += 100.0 / requests
			}
			if twin(key) {
				want += 100.0 / requests
			}
		}
		t.Logf("%s: %.1f%% hits, and %.1f%% with exact LRU", c.name, got, want)
		if got < want-c.margin {
			t.Errorf("%s: more than %v points are lost", c.name, c.margin)
		}
	}
}

func TestKeysInUseStay(t *testing.T) {
	for _, prefix := range []string{"spread", "{one shard}"} {
		m := newModel(4000)
		misses := 0
		for i := range 100_000 {
			m.use(fmt.Sprint("once", i))
			if !m.use(fmt.Sprint(prefix, i%700)) && i >= 700 {
				misses++
			}
		}
		if misses > 0 {
			t.Errorf("%s: keys in use were evicted %d times", prefix, misses)
		}
	}
}

func TestPickerReportsWhenLittleCanBeEvicted(t *testing.T) {
	m := newModel(10)
	m.usage.Volatile = true
	for i := range 50 {
		m.store(fmt.Sprint("lasting", i))
		m.store(fmt.Sprint("busy ttl", i))
	}
	if c := m.picker.Pick(m.keyspace()); len(c.Victims) > 0 || !c.Stuck {
		t.Errorf("picked %v, stuck is %v", c.Victims, c.Stuck)
	}
	m.store("ttl")
	if c := m.picker.Pick(m.keyspace()); len(c.Victims) != 1 || string(c.Victims[0].Key) != "ttl" || !c.Stuck {
		t.Errorf("picked %v, stuck is %v", c.Victims, c.Stuck)
	}
}
