package stats

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/diag"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/store"
)

const (
	// spaceKeys and spaceBytes bound what all groups together read for a sample. Each shard gets
	// an equal part, and is counted exactly if it fits.
	spaceKeys  = 400_000
	spaceBytes = 256 << 20
	// firstPage is the least that is read of a database in a shard. Pages grow from there, since
	// nothing says beforehand how large the values are.
	firstPage = 8
	// exactKeys large keys of a group are measured, not sampled. At most 100 can hold 1 % each.
	exactKeys = 200
	// spacePrefixes of a group are reported, so that their sums over all groups are nearly complete.
	spacePrefixes = 2000
	// reportedBytes bounds the names in each list of a report, which must fit one message.
	reportedBytes = 2 << 20

	positions = 1 << 48 // of a walk; see machine.ScanPosition
)

// amount is a number of keys and their bytes. Those of a sample are not whole numbers.
type amount struct{ keys, bytes float64 }

// spaceScan is one run of Space.
type spaceScan struct {
	view    *machine.View
	rows    *store.View
	query   diag.SpaceQuery
	visible func(key []byte) bool

	databases map[shard.ID][]uint8 // those that the query covers, of each served shard
	exact     map[position]bool    // keys that are counted already, and so are left out of samples
	prefixes  map[string]amount
	result    diag.Space
}

// Space measures the keys that are visible in the served shards, and returns the number of those shards.
func Space(ctx context.Context, view *machine.View, rows *store.View, q diag.SpaceQuery, visible func(key []byte) bool) (diag.Space, int, error) {
	c := spaceScan{
		view: view, rows: rows, query: q, visible: visible,
		databases: map[shard.ID][]uint8{}, exact: map[position]bool{}, prefixes: map[string]amount{},
	}
	hidden := func(db uint8) bool { return q.Hides != nil && q.Hides(kv.DBNumber(db)) }
	for s := range shard.ID(view.Shards()) {
		switch {
		case view.Accepts(s) != machine.OK:
		case q.DB == diag.AllDatabases:
			c.databases[s] = slices.DeleteFunc(view.Databases(rows, s), hidden)
		default:
			c.databases[s] = slices.DeleteFunc([]uint8{kv.DBOf(q.DB)}, hidden)
		}
	}
	c.measureLargeKeys(ctx)
	for s, dbs := range c.databases {
		parts := view.Shards() * len(dbs)
		for _, db := range dbs {
			if ctx.Err() == nil {
				c.sample(s, db, parts)
			}
		}
		if q.DB == diag.AllDatabases && q.Prefix == "" && ctx.Err() == nil {
			c.sampleRecords(s)
		}
	}
	return c.report(), len(c.databases), cmp.Or(ctx.Err(), rows.Err())
}

// add counts a key in sums, if the query covers it.
func (c *spaceScan) add(sums map[string]amount, db uint8, key []byte, val kv.Value) bool {
	if !bytes.HasPrefix(key, []byte(c.query.Prefix)) || !c.visible(key) {
		return false
	}
	size := int64(len(key)+len(val.Data)) + val.Bytes
	if val.IsSinglePage() { // Its header and the page's number are no part of the value.
		size = int64(len(key)) + val.StringSize()
	}
	prefix := string(diag.PrefixOf(key, len(c.query.Prefix)))
	sums[prefix] = amount{sums[prefix].keys + 1, sums[prefix].bytes + float64(size)}

	// Once the list has been trimmed, this entry is the least that can still be among the largest.
	if largest := c.result.Largest; len(largest) < c.query.Count || size > largest[c.query.Count-1].Bytes {
		c.result.Largest = append(largest, diag.LargeKey{Key: string(key), DB: kv.DBNumber(db), Type: val.Type.String(), Bytes: size})
		if n := len(c.result.Largest); n == c.query.Count || n > 2*c.query.Count {
			c.result.Trim(0, c.query.Count)
		}
	}
	return true
}

func (c *spaceScan) measureLargeKeys(ctx context.Context) {
	found, read := 0, 0
	for _, p := range largeKeyCandidates(c.view, c.rows) {
		if found >= exactKeys || read >= spaceBytes || ctx.Err() != nil {
			return
		}
		c.exact[p] = true
		for _, db := range c.databases[p.shard] {
			c.view.Walk(c.rows, p.shard, db, p.hash, 1, func(key []byte, val kv.Value) {
				read += len(val.Data) + len(val.Packed)
				if machine.ScanPosition(key) == p.hash && c.add(c.prefixes, db, key, val) {
					found++
				}
			})
		}
	}
}

// walkSample shows fn the first keys of a database in a shard, and returns by how much to scale them.
// They are in hash order, so the position that it reaches tells what fraction of all keys they are.
func (c *spaceScan) walkSample(s shard.ID, db uint8, parts int, fn func(key []byte, val kv.Value)) (scale float64) {
	maxKeys, maxBytes := spaceKeys/parts, spaceBytes/parts
	var keys, read int
	var next uint64
	done := false
	for page := firstPage; !done && page > 0; {
		next, done = c.view.Walk(c.rows, s, db, next, page, func(key []byte, val kv.Value) {
			read += len(val.Data) + len(val.Packed)
			fn(key, val)
		})
		keys += page
		page = min(8*page, maxKeys-keys, (maxBytes-read)/(read/keys+1))
	}
	if done {
		return 1
	}
	return positions / float64(next)
}

// sample estimates the keys of a database in a shard, which gets one of so many parts of the whole sample.
func (c *spaceScan) sample(s shard.ID, db uint8, parts int) {
	sums := map[string]amount{}
	scale := c.walkSample(s, db, parts, func(key []byte, val kv.Value) {
		if !c.exact[position{s, machine.ScanPosition(key)}] {
			c.add(sums, db, key, val)
		}
	})
	c.result.Estimated = c.result.Estimated || scale > 1
	for prefix, a := range sums {
		sum := c.prefixes[prefix]
		c.prefixes[prefix] = amount{sum.keys + scale*a.keys, sum.bytes + scale*a.bytes}
	}
}

// sampleRecords estimates the idempotency records of a shard.
func (c *spaceScan) sampleRecords(s shard.ID) {
	var sum amount
	scale := c.walkSample(s, kv.FunctionDB, c.view.Shards(), func(key []byte, val kv.Value) {
		if string(key) != kv.FunctionKey {
			sum.keys++
			sum.bytes += float64(len(key) + len(val.Data))
		}
	})
	records := &c.result.OnceRecords
	records.Count += rounded(scale * sum.keys)
	records.Bytes += rounded(scale * sum.bytes)
	records.Estimated = records.Estimated || scale > 1
}

func (c *spaceScan) report() diag.Space {
	var total amount
	for prefix, a := range c.prefixes {
		total = amount{total.keys + a.keys, total.bytes + a.bytes}
		c.result.Prefixes = append(c.result.Prefixes, diag.Prefix{Prefix: prefix, Keys: rounded(a.keys), Bytes: rounded(a.bytes)})
	}
	c.result.Keys = rounded(total.keys)
	c.result.Bytes = rounded(total.bytes)
	c.result.Trim(spacePrefixes, c.query.Count)
	c.result.Prefixes = whileNamesFit(c.result.Prefixes, func(p diag.Prefix) string { return p.Prefix })
	c.result.Largest = whileNamesFit(c.result.Largest, func(k diag.LargeKey) string { return k.Key })
	return c.result
}

func rounded(x float64) int64 { return int64(math.Round(x)) }

func whileNamesFit[T any](list []T, name func(T) string) []T {
	room := reportedBytes
	for i, item := range list {
		room -= len(name(item))
		if room < 0 {
			return list[:i]
		}
	}
	return list
}
