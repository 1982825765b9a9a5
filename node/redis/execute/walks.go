package execute

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/node/local/budget"
	"shardkv/node/router/walkscope"
)

// In a transaction, a walk first holds the keys that it may find; see "Walks" in internal/txn/DESIGN.md.
//
// A walk over a large database takes far longer than a command, and a script may ask for many. So
// each page counts as progress of its transaction, and repeated walks share one listing.

const (
	// Writers wait for an attempt's holds, so its body must end this soon after its first hold was
	// granted. A longer client.timeout takes the place of this time.
	walkTime = 5 * time.Second
	// Before version.CheckedWalks, no writer waits.
	unheldWalkTime = 40 * time.Second

	maxListingBytes = 64 << 20 // of the listings of one attempt
	nameMemory      = 32       // of a key in a listing, beside its bytes
	listingPage     = 4096     // keys
)

// walks is what one attempt knows of its walks. A retry walks anew, to see what it conflicted with.
type walks struct {
	within    walkscope.Shards // of the command at hand; see asMaster
	earlier   map[kv.Key]bool  // see coordinator.Tx.EarlierWrites
	pages     int
	began     time.Time          // when the first hold was granted
	listings  map[uint8]*listing // by database
	memory    int64              // of all listings
	lastCount *keyCount
}

type keyCount struct {
	db   uint8
	keys int64
}

// listing holds the stored keys that begin like all patterns that the attempt has asked for.
type listing struct {
	prefix   string
	keys     [][]byte
	complete bool
	memory   int64
	asked    int // patterns so far
	direct   int // so many go to the groups as they are
}

// walking wraps a handler that walks.
func walking(handler func(*scope, [][]byte) kv.Reply) func(*scope, [][]byte) kv.Reply {
	return func(s *scope, args [][]byte) kv.Reply {
		if standby := s.conn.config.Standby; standby != nil && standby() { // Shards refuse only commands with keys.
			return s.fail(txn.ErrStandby)
		}
		if s.tx != nil && s.walks.began.IsZero() {
			s.walks.earlier = s.tx.EarlierWrites()
		}
		return handler(s, args)
	}
}

// checkWalkTime returns an error once an attempt that has walked is out of time.
func (s *scope) checkWalkTime() error {
	if s.walks.began.IsZero() {
		return nil
	}
	limit := max(walkTime, 2*s.conn.config.ScriptTimeout)
	if s.conn.config.ClusterVersion() < version.CheckedWalks {
		limit = max(limit, unheldWalkTime)
	}
	if time.Since(s.walks.began) <= limit {
		return nil
	}
	return fmt.Errorf("ERR a script or transaction must end within %v of its first search of the keys, and nothing was written: use SCAN outside it, or raise client.timeout", limit)
}

// perMaster wraps the handler of a command that cluster clients send to every master.
func perMaster(handler func(*scope, [][]byte) kv.Reply) func(*scope, [][]byte) kv.Reply {
	return func(s *scope, args [][]byte) kv.Reply {
		return s.asMaster(func() kv.Reply { return handler(s, args) })
	}
}

// asMaster limits a walk to the shards of this node's master in the slot map, if the settings ask for that.
func (s *scope) asMaster(walk func() kv.Reply) kv.Reply {
	config := s.conn.config
	config.Node.NoteFanOut(s.conn.client)
	if config.Leader == nil {
		return walk()
	}
	leaders, err := config.Leader.Leaders(s.ctx)
	if err != nil {
		return s.fail(err)
	}
	before := s.walks.within
	defer func() { s.walks.within = before }()
	s.walks.within = walkscope.LedBy(config.Node.ListedMaster(), leaders)
	return walk()
}

// notePage counts a page of keys as progress, and says whether the walk may go on.
func (s *scope) notePage() bool {
	if s.tx != nil && s.alive() {
		s.walks.pages++
		s.err = s.tx.Progress()
	}
	return s.err == nil
}

// keysUsed is script.Input.KeysUsed.
func (s *scope) keysUsed() int { return s.tx.KeysUsed() + s.walks.pages }

// holdKeys makes a transaction's walks over the keys that match a pattern atomic with its commit.
// The empty pattern matches all. It says whether the walk may go on.
func (s *scope) holdKeys(dbs kv.DBSet, pattern string) bool {
	if s.tx != nil && s.alive() {
		s.err = s.tx.Hold(dbs, cmp.Or(pattern, "*"))
		if s.walks.began.IsZero() {
			s.walks.began = time.Now()
		}
	}
	return s.err == nil
}

// fetchKeys is Backend.EachMatch with a hold and progress.
func (s *scope) fetchKeys(db uint8, pattern string, fn func(keys [][]byte) bool) error {
	if !s.holdKeys(kv.DBSetOf(db), pattern) {
		return s.err
	}
	err := s.conn.session.open().EachMatch(s.ctx, s.walks.within, db, pattern, func(keys [][]byte) bool { return s.notePage() && fn(keys) })
	return cmp.Or(s.err, err)
}

// storedKeys is fetchKeys, which from the second time on tries to answer from a listing.
func (s *scope) storedKeys(db uint8, pattern string, fn func(keys [][]byte) bool) error {
	if s.conn.config.Leader != nil && s.walks.within == nil { // The listings have only this master's keys.
		return s.fetchKeys(db, pattern, fn)
	}
	l := s.notePattern(db, pattern)
	if !l.complete && l.asked > l.direct {
		if err := s.fill(l, db); err != nil {
			return err
		}
		if !l.complete { // Later patterns may have more in common with each other.
			s.drop(l)
			l.prefix = literalPrefix(pattern)
			l.direct = 2 * l.asked
		}
	}
	if !l.complete {
		return s.fetchKeys(db, pattern, fn)
	}
	var page [][]byte // a copy, which fn may change
	for keys := range slices.Chunk(l.keys, listingPage) {
		page = append(page[:0], keys...)
		if !fn(page) || len(keys) == listingPage && !s.notePage() {
			break
		}
	}
	s.alive() // visible drops keys once the context has ended
	return s.err
}

// notePattern returns the listing of a database, with a prefix that covers a further pattern.
func (s *scope) notePattern(db uint8, pattern string) *listing {
	prefix := literalPrefix(pattern)
	if s.walks.listings == nil {
		s.walks.listings = map[uint8]*listing{}
	}
	if s.walks.listings[db] == nil {
		s.walks.listings[db] = &listing{prefix: prefix, direct: 1}
	}
	l := s.walks.listings[db]
	l.asked++
	for !strings.HasPrefix(prefix, l.prefix) {
		l.prefix = l.prefix[:len(l.prefix)-1]
		s.drop(l)
	}
	return l
}

// literalPrefix returns bytes with which every match of a pattern begins. They leave room for a star.
func literalPrefix(pattern string) string {
	if end := strings.IndexAny(pattern, `*?[\`); end >= 0 {
		return pattern[:end]
	}
	return pattern[:min(len(pattern), MaxPattern-1)]
}

// fill fetches a listing's keys. It stays incomplete if they do not fit the memory that is free now.
func (s *scope) fill(l *listing, db uint8) error {
	fits := true
	err := s.fetchKeys(db, l.prefix+"*", func(keys [][]byte) bool {
		var size int64
		for _, key := range keys {
			size += int64(len(key) + nameMemory)
			l.keys = append(l.keys, slices.Clone(key))
		}
		fits = s.walks.memory+size <= maxListingBytes && budget.From(s.ctx).TryGrow(size)
		if fits {
			l.memory += size
			s.walks.memory += size
		}
		return fits
	})
	l.complete = fits && err == nil
	return err
}

func (s *scope) drop(l *listing) {
	budget.From(s.ctx).Shrink(l.memory)
	s.walks.memory -= l.memory
	*l = listing{prefix: l.prefix, asked: l.asked, direct: l.direct}
}

func (s *scope) dropListings() {
	for _, l := range s.walks.listings {
		s.drop(l)
	}
}
