package group

import (
	"bytes"
	"context"
	"math"
	"slices"

	"shardkv/group/machine"
	"shardkv/group/stats"
	"shardkv/internal/base/glob"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/store"
)

// Walk asks for a part of a shard's keys in the order of SCAN.
type Walk struct {
	Shard     shard.ID
	Position  uint64 // 48 bits
	Limit     int    // keys to look at; all those of the last one's hash come on top
	CountOnly bool   // no keys, their number only; a shard that knows it answers with one page

	DB      uint8
	Type    string // only keys of this type; "" = all
	ListDBs bool   // fill Page.DBs

	// Shards, if not 0, extends the walk to so many shards from Shard on, as far as the group serves
	// them and Limit allows. The answer is then in Page.Runs.
	Shards int

	// Pattern, unless it is empty, leaves keys that do not match it out of Page.Keys. They still count
	// for Limit and Page.Num. The caller must match again; see Skips.
	Pattern string
}

// maxMatchWork bounds the bytes that a walk compares for one key, since nothing interrupts a page.
const maxMatchWork = 16 << 10

// Skips says whether the walk's pattern rules a key out. It keeps a key that would take long to match.
func (w Walk) Skips(key []byte) bool {
	return w.Pattern != "" && len(w.Pattern)*len(key) <= maxMatchWork && !glob.Match([]byte(w.Pattern), key, false)
}

// Page is the answer to a Walk; if Code is not machine.OK, the shard is not
// served here and the rest is empty. But with machine.Locked, Num is a number that changes
// while a large transaction in the shard advances, or 0.
type Page struct {
	Code machine.Code
	Ask  shard.GID // see machine.View.Ask
	Keys [][]byte  // nil where only the count was asked for
	Num  int       // keys seen
	Next uint64    // position to go on at
	Done bool      // no more keys
	DBs  []uint8   // the databases that may have keys in the shard

	// Runs answer a Walk with Shards, in ascending order. Each is a page over the consecutive shards
	// from First to Last, whose Next and Done refer to Last. Only a count may have no run for Walk.Shard.
	Runs        []Page
	First, Last shard.ID
}

// take adds a key if the walk asks for it, and returns the bytes that this has added.
func (p *Page) take(w Walk, key []byte, val kv.Value) int {
	if w.Type != "" && val.Type.String() != w.Type {
		return 0
	}
	p.Num++
	if w.CountOnly || w.Skips(key) {
		return 0
	}
	p.Keys = append(p.Keys, append([]byte(nil), key...))
	return len(key)
}

// Walk looks at keys of a shard at one linearizable point.
func (g *Group) Walk(ctx context.Context, w Walk) (Page, error) {
	return g.WalkFor(ctx, consensus.Witness{}, w)
}

// WalkFor is Walk for another node; see ReadFor.
func (g *Group) WalkFor(ctx context.Context, witness consensus.Witness, w Walk) (Page, error) {
	view, err := linearize(ctx, g.replica, witness, func() (*machine.View, error) { return g.published.Load().View, nil })
	if err != nil {
		return Page{}, err
	}
	if code := view.Accepts(w.Shard); code != machine.OK {
		return Page{Code: code, Ask: view.Ask(w.Shard)}, nil
	}
	if g.unconfirmed(view) { // The shard may close before its keys are read.
		return Page{}, errUnconfirmed
	}
	if view.Unconfirmed(w.Shard) {
		return Page{Code: machine.Unconfirmed}, nil
	}
	if records := recordsAhead(view.Transactions(), w.Shard, g.clock.Stamp(g.replica.Term())); records > 0 {
		return Page{Code: machine.Locked, Num: records}, nil
	}
	if !g.awaitIntents(ctx, w.Shard, view.Transactions().OfShard(w.Shard)) {
		return Page{Code: machine.Locked, Num: recordsAhead(g.published.Load().View.Transactions(), w.Shard, math.MaxInt64)}, nil
	}
	if w.CountOnly && w.Shards == 0 && w.Type == "" && !w.ListDBs {
		return g.countKeys(ctx, w)
	}
	return g.walk(w)
}

// awaitIntents waits for the intents that a shard has now. They may belong to
// transactions that were acknowledged, whose keys a walk must show.
func (g *Group) awaitIntents(ctx context.Context, s shard.ID, records []*txn.Record) bool {
	return g.awaitUnlocked(ctx, func(t *txn.Table) bool {
		waits := slices.ContainsFunc(records, func(rec *txn.Record) bool {
			if rec.Part > 0 {
				return rec.IsIntent() && t.FirstPart(s, rec.ID) != nil
			}
			return rec.IsIntent() && t.Get(s, rec.ID) != nil
		})
		if waits {
			g.proposer.Flush()
		}
		return waits
	})
}

// recordsAhead counts, in the whole group, the records of the transactions that have had parts in a
// shard for too long to wait for them here.
func recordsAhead(t *txn.Table, s shard.ID, now int64) (records int) {
	for _, rec := range t.OfShard(s) {
		if rec.IsIntent() && t.FirstPart(s, rec.ID) == rec && now-rec.Time >= lockTimeout.Milliseconds() {
			records += t.Records(rec.ID)
		}
	}
	return records
}

func (g *Group) walk(w Walk) (Page, error) {
	var term uint64
	if w.Shards > 0 {
		term = g.replica.Term() // before the view, so that no snapshot of a later term can have changed that
	}
	v, p, err := g.view()
	if err != nil {
		return Page{}, err
	}
	defer v.Close()
	if w.Shards == 0 || p.View.Accepts(w.Shard) != machine.OK {
		return walkAt(readerFor(v, w), p.View, w), g.answer(v.Err())
	}
	walker := shardWalker{
		rows: readerFor(v, w), view: p.View, walk: w, now: g.clock.Stamp(term),
		small: &g.small, point: stats.Point{Term: term, Index: p.Index, Shards: p.View.Shards()}, failed: v.Err,
		mayExpire: p.Expiry != 0 && p.Expiry <= p.View.Clock()+postponedExpiry,
	}
	return Page{Runs: walker.collect()}, g.answer(v.Err())
}

// readerFor returns rows for a walk, which needs no values unless it asks for a type.
func readerFor(rows *store.View, w Walk) machine.Reader {
	if w.Type != "" {
		return rows
	}
	return keyReader{rows}
}

// keyReader has machine.View.Walk leave out the values where it can.
type keyReader struct{ *store.View }

func (r keyReader) ScanKeys(prefix, from []byte, fn func(row []byte) bool) {
	var next []byte
	r.SkipScan(prefix, func(row []byte) []byte {
		if bytes.Compare(row, from) < 0 {
			return from
		}
		if !fn(row) {
			return nil
		}
		next = append(append(next[:0], row...), 0)
		return next
	})
}

func walkAt(rows machine.Reader, view *machine.View, w Walk) Page {
	page := Page{Code: view.Accepts(w.Shard), Ask: view.Ask(w.Shard)}
	if page.Code != machine.OK {
		return page
	}
	if w.ListDBs {
		page.DBs = view.Databases(rows, w.Shard)
	}
	page.Next, page.Done = view.Walk(rows, w.Shard, w.DB, w.Position, w.Limit, func(key []byte, val kv.Value) {
		page.take(w, key, val)
	})
	return page
}
