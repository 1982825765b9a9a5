package execute

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/redis/internal/reply"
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
	s.db, p = s.conn.gate.selectDB(s.db, args)
	return p
}

// typeOf returns the type of a key as the transaction sees it.
func (s *scope) typeOf(db uint8, key []byte) string {
	return string(s.exec(kv.Command{Op: kv.OpType, DB: db, Args: [][]byte{key}}).Data)
}

func (s *scope) wrote(db uint8, key []byte) bool { return s.written[kv.Key{DB: db, Name: string(key)}] }

// writtenKeys returns the keys that the transaction has written and not deleted.
func (s *scope) writtenKeys(db uint8) (keys [][]byte) {
	for key := range s.written {
		if name := []byte(key.Name); key.DB == db && s.typeOf(db, name) != "none" {
			keys = append(keys, name)
		}
	}
	return keys
}

// eachKey passes the keys of a database to fn, a page at a time, until it returns false.
func (s *scope) eachKey(db uint8, fn func(keys [][]byte) bool) error {
	if !fn(s.writtenKeys(db)) {
		return nil
	}
	return s.conn.session.open().EachKey(s.ctx, db, func(keys [][]byte) bool {
		return fn(slices.DeleteFunc(keys, func(key []byte) bool { return s.wrote(db, key) }))
	})
}

// visible keeps the keys that the user may read and that match a pattern; nil matches all.
// Matching can take seconds, so it drops the rest once the context has ended.
func (s *scope) visible(keys [][]byte, pattern []byte) [][]byte {
	user := s.conn.client.User()
	return slices.DeleteFunc(keys, func(key []byte) bool {
		return s.ctx.Err() != nil || !user.CanRead(key) || pattern != nil && !glob.Match(pattern, key, false)
	})
}

// listKeys returns the keys of a database that filter keeps of each page.
func (s *scope) listKeys(db uint8, filter func(keys [][]byte) [][]byte, limit int) (all [][]byte, err error) {
	size := 0
	fits := func() bool { return len(all) <= limit && size <= maxListedBytes }
	err = s.eachKey(db, func(keys [][]byte) bool {
		before, count := size, len(all)
		for _, key := range filter(keys) {
			all, size = append(all, slices.Clone(key)), size+len(key) // the page may be far larger
		}
		return fits() && s.take(size-before+(len(all)-count)*listedKeyMemory)
	})
	if !fits() {
		return nil, errTooManyKeys
	}
	return all, cmp.Or(s.err, err)
}

func (s *scope) keys(args [][]byte) kv.Reply {
	if len(args[1]) > MaxPattern {
		return longPattern(args[1])
	}
	keys, err := s.listKeys(s.db, func(keys [][]byte) [][]byte { return s.visible(keys, args[1]) }, maxListedKeys)
	if err != nil {
		return s.fail(err)
	}
	return reply.List(keys, kv.BulkReply)
}

func (s *scope) randomKey([][]byte) (p kv.Reply) {
	pick := func(keys [][]byte) (more bool) {
		if keys = s.visible(keys, nil); len(keys) > 0 {
			p = kv.BulkReply(keys[rand.IntN(len(keys))])
		}
		return len(keys) == 0
	}
	if len(s.written) == 0 {
		keys, err := s.conn.session.open().SampleKeys(s.ctx, s.db)
		if err != nil {
			return s.fail(err)
		}
		if !pick(keys) {
			return p
		}
	}
	if err := s.eachKey(s.db, pick); err != nil {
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

func (s *scope) countKeys() (n int64, err error) {
	if len(s.written) == 0 {
		if s.db == 0 {
			return s.conn.config.DBSize(s.ctx)
		}
		return s.conn.session.open().CountKeys(s.ctx, s.db)
	}
	err = s.eachKey(s.db, func(keys [][]byte) bool { n += int64(len(keys)); return true })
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
	var err error
	if s.tx != nil {
		err = s.flushInTx(all)
	} else {
		err = s.conn.session.flush(s.ctx, s.db, all)
		s.conn.config.Tracking.Flushed()
	}
	if err != nil {
		return s.fail(err)
	}
	return reply.OK
}

// usedDatabases returns the databases that may have keys, as the transaction sees them.
func (s *scope) usedDatabases() (kv.DBSet, error) {
	dbs, err := s.conn.session.open().Databases(s.ctx)
	for key := range s.written {
		dbs.Add(key.DB)
	}
	return dbs.Without(kv.DBSetOf(kv.FunctionDB)), err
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
		keys, err := s.listKeys(db, func(all [][]byte) [][]byte { return all }, txn.MaxKeys) // also those that the user may not read
		if err != nil {
			return err
		}
		for chunk := range slices.Chunk(keys, kv.MaxKeys) {
			s.exec(kv.Command{Op: kv.OpDel, DB: db, Args: chunk, Event: kv.EventFlush})
		}
	}
	return s.err
}
