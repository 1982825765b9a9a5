package execute

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/local/budget"
	"shardkv/node/redis/reply"
)

// Limits of the reply to KEYS.
const (
	maxListedKeys  = 10_000_000
	maxListedBytes = 128 << 20

	listedKeyMemory = 96 // beside its name: in the list and in the reply
)

var errTooManyKeys = fmt.Errorf("ERR too many keys: KEYS lists at most %d or %d MiB, and a transaction deletes at most %d; use SCAN",
	maxListedKeys, maxListedBytes>>20, txn.MaxKeys)

func (s *scope) selectDB(args [][]byte) (p kv.Reply) {
	s.db, p = s.conn.checker.selectDB(s.db, args)
	return p
}

// typeOf returns the type of a key as the transaction sees it.
func (s *scope) typeOf(db uint8, key []byte) string {
	return string(s.exec(kv.Command{Op: kv.OpType, DB: db, Args: [][]byte{key}}).Data)
}

// exists says whether the transaction sees a key.
func (s *scope) exists(db uint8, key []byte) bool {
	return s.exec(kv.Command{Op: kv.OpExists, DB: db, Args: [][]byte{key}}).Int == 1
}

func (s *scope) wrote(db uint8, name []byte) bool {
	key := kv.Key{DB: db, Name: string(name)}
	return s.written[key] || s.walks.earlier[key]
}

// allWritten yields the keys that the transaction sees written, each once. A walk shows them as they were.
func (s *scope) allWritten(yield func(kv.Key) bool) {
	for key := range s.written {
		if !yield(key) {
			return
		}
	}
	for key := range s.walks.earlier {
		if !s.written[key] && !yield(key) {
			return
		}
	}
}

// writtenKeys returns the keys that the transaction has written and not deleted, of those that a filter keeps.
func (s *scope) writtenKeys(db uint8, filter keyFilter) (keys [][]byte) {
	for key := range s.allWritten {
		if key.DB == db {
			keys = append(keys, []byte(key.Name))
		}
	}
	return s.withoutDeleted(db, filter(keys))
}

func (s *scope) withoutDeleted(db uint8, keys [][]byte) [][]byte {
	return slices.DeleteFunc(keys, func(key []byte) bool { return s.wrote(db, key) && !s.exists(db, key) })
}

// keyFilter deletes keys from a page.
type keyFilter func(keys [][]byte) [][]byte

func keepAll(keys [][]byte) [][]byte { return keys }

// visible keeps the keys that the user may read and that match a pattern; nil matches all.
// Matching can take seconds, so it drops the rest once the context has ended.
func (s *scope) visible(pattern []byte) keyFilter {
	user := s.conn.client.User()
	literal := []byte(literalPrefix(strings.TrimLeft(string(pattern), "*?"))) // is much faster to search for
	return func(keys [][]byte) [][]byte {
		return slices.DeleteFunc(keys, func(key []byte) bool {
			return !bytes.Contains(key, literal) || s.ctx.Err() != nil || pattern != nil && !glob.Match(pattern, key, false) || !user.CanRead(key)
		})
	}
}

// eachKey passes the keys of a database that a filter keeps to fn, a page at a time, until it returns
// false. The filter must keep only keys that match the pattern, if there is one.
func (s *scope) eachKey(db uint8, pattern []byte, filter keyFilter, fn func(keys [][]byte) bool) error {
	if !fn(s.writtenKeys(db, filter)) {
		return nil
	}
	return s.storedKeys(db, string(pattern), func(keys [][]byte) bool {
		return fn(slices.DeleteFunc(filter(keys), func(key []byte) bool { return s.wrote(db, key) }))
	})
}

// listKeys collects the keys of eachKey.
func (s *scope) listKeys(db uint8, pattern []byte, filter keyFilter, limit int) (all [][]byte, err error) {
	size, taken := 0, 0
	fits := func() bool { return len(all) <= limit && size <= maxListedBytes }
	err = s.eachKey(db, pattern, filter, func(keys [][]byte) bool {
		for _, key := range keys {
			all = append(all, slices.Clone(key)) // the page may be far larger
			size += len(key)
		}
		memory := size + len(all)*listedKeyMemory
		if !fits() || !s.take(memory-taken) {
			return false
		}
		taken = memory
		return true
	})
	if s.tx != nil { // A script or an EXEC accounts for what it keeps.
		budget.From(s.ctx).Shrink(int64(taken))
	}
	if !fits() {
		return nil, errTooManyKeys
	}
	return all, cmp.Or(s.err, err)
}

func (s *scope) keys(args [][]byte) kv.Reply {
	if len(args[1]) > MaxPattern {
		return longPattern(args[1])
	}
	keys, err := s.listKeys(s.db, args[1], s.visible(args[1]), maxListedKeys)
	if err != nil {
		return s.fail(err)
	}
	return reply.List(keys, kv.BulkReply)
}

func (s *scope) randomKey([][]byte) (p kv.Reply) {
	readable := s.visible(nil)
	pick := func(keys [][]byte) (more bool) {
		if keys = s.withoutDeleted(s.db, readable(keys)); len(keys) > 0 {
			p = kv.BulkReply(keys[rand.IntN(len(keys))])
		}
		return len(keys) == 0
	}
	sample, err := s.conn.session.open().SampleKeys(s.ctx, s.walks.within, s.db)
	if s.tx != nil && len(sample) > 0 { // The commit checks that this one exists, so it needs no hold.
		key := sample[rand.IntN(len(sample))]
		sample = slices.DeleteFunc(readable([][]byte{key}), func(key []byte) bool { return !s.exists(s.db, key) })
	}
	if err == nil && s.notePage() && pick(sample) && pick(s.writtenKeys(s.db, keepAll)) {
		err = s.fetchKeys(s.db, "", pick)
	}
	if err != nil {
		return s.fail(err)
	}
	return p
}

func (s *scope) dbSize([][]byte) kv.Reply {
	n, err := s.countKeys()
	if err != nil {
		return s.fail(err)
	}
	return kv.IntReply(n)
}

// countKeys corrects the stored number for the transaction's writes. It walks instead if those may
// lie outside the shards that it counts.
func (s *scope) countKeys() (n int64, err error) {
	if s.walks.within != nil && len(s.written)+len(s.walks.earlier) > 0 {
		err = s.eachKey(s.db, nil, keepAll, func(keys [][]byte) bool { n += int64(len(keys)); return true })
		return n, err
	}
	if n, err = s.countStored(); err != nil {
		return 0, err
	}
	for key := range s.allWritten {
		if key.DB == s.db && s.tx.Stored(key) {
			n--
		}
	}
	return n + int64(len(s.writtenKeys(s.db, keepAll))), s.err
}

func (s *scope) countStored() (n int64, err error) {
	switch last := s.walks.lastCount; {
	case last != nil && last.db == s.db:
		return last.keys, nil
	case !s.holdKeys(kv.DBSetOf(s.db), ""):
		return 0, s.err
	case s.db == 0:
		n, err = s.conn.config.DBSize(s.ctx, s.walks.within)
	default:
		n, err = s.conn.session.open().CountKeys(s.ctx, s.walks.within, s.db)
	}
	if err == nil && s.notePage() {
		s.walks.lastCount = &keyCount{s.db, n}
	}
	return n, err
}

func (s *scope) flushDB(args [][]byte) kv.Reply  { return s.flush(args[1:], false) }
func (s *scope) flushAll(args [][]byte) kv.Reply { return s.flush(args[1:], true) }

// isFlushMode accepts [SYNC | ASYNC], which mean the same here.
func isFlushMode(args [][]byte) bool {
	return len(args) == 0 || len(args) == 1 && (strings.EqualFold(string(args[0]), "sync") || strings.EqualFold(string(args[0]), "async"))
}

func (s *scope) flush(mode [][]byte, all bool) kv.Reply {
	if !isFlushMode(mode) {
		return reply.Syntax
	}
	if !all && s.conn.config.restoreMarker(kv.Command{}) != nil { // FLUSHALL gives the restore up.
		return s.fail(errRestoring)
	}
	var err error
	if s.tx != nil {
		err = s.flushInTx(all)
	} else {
		err = s.conn.session.flush(s.ctx, s.db, all, s.conn.options().Ordered)
		s.conn.config.Tracking.Flushed()
	}
	s.conn.config.Node.Stats.CountFlush(s.db, all)
	if err != nil {
		return s.fail(err)
	}
	return reply.OK
}

// usedDatabases returns the databases that may have keys, as the transaction sees them.
func (s *scope) usedDatabases() (kv.DBSet, error) {
	all := kv.FirstDatabases(kv.Databases)
	if !s.holdKeys(all, "") {
		return kv.DBSet{}, s.err
	}
	dbs, err := s.conn.session.open().Databases(s.ctx)
	for key := range s.allWritten {
		dbs.Add(key.DB)
	}
	return dbs.Intersect(all), err
}

func (s *scope) flushInTx(all bool) error {
	dbs := kv.DBSetOf(s.db)
	if all {
		var err error
		if dbs, err = s.usedDatabases(); err != nil {
			return err
		}
	}
	for db := range dbs.All() {
		keys, err := s.listKeys(db, nil, keepAll, txn.MaxKeys) // also those that the user may not read
		if err != nil {
			return err
		}
		for chunk := range slices.Chunk(keys, kv.MaxKeys) {
			s.exec(kv.Command{Op: kv.OpDel, DB: db, Args: chunk, Event: kv.EventFlush})
		}
	}
	return s.err
}
