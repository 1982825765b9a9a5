package execute

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"shardkv/internal/kv"
	"shardkv/node/redis/reply"
)

const (
	// MaxScanCount is how many keys one SCAN asks of the Backend; a larger COUNT means this.
	MaxScanCount = 10_000
	// MaxPattern bounds a pattern, of which each byte may be compared with each of a key.
	MaxPattern = 1 << 10

	defaultCount = 10 // as in Redis
)

type scanArgs struct {
	cursor  uint64
	count   int
	pattern []byte // nil = all
	keyType string // "" = all
	none    bool   // TYPE of something that no key is
	whole   bool   // it covers all shards, whatever the settings
}

// parseScan reads SCAN cursor [MATCH pattern] [COUNT n] [TYPE type] [SCOPE CLUSTER].
func parseScan(args [][]byte) (a scanArgs, refusal kv.Reply) {
	var err error
	if a.cursor, err = strconv.ParseUint(string(args[1]), 10, 64); err != nil {
		return a, kv.ErrorReply("ERR invalid cursor")
	}
	a.count = defaultCount
	for i := 2; i < len(args); i += 2 {
		if i+1 == len(args) {
			return a, reply.Syntax
		}
		switch value := args[i+1]; strings.ToLower(string(args[i])) {
		case "match":
			if len(value) > MaxPattern {
				return a, longPattern(value)
			}
			a.pattern = value
		case "count":
			n, ok := kv.ParseInt(value)
			if !ok {
				return a, reply.NotInt
			}
			if n < 1 {
				return a, reply.Syntax
			}
			a.count = int(min(n, MaxScanCount))
		case "type":
			a.keyType = strings.ToLower(string(value))
			_, known := kv.ParseType(a.keyType)
			a.none = !known
		case "scope":
			if !kv.IsWord(value, "CLUSTER") {
				return a, reply.Syntax
			}
			a.whole = true
		default:
			return a, reply.Syntax
		}
	}
	return a, kv.Reply{}
}

func longPattern(pattern []byte) kv.Reply {
	return reply.Errorf("ERR pattern of %d bytes, at most %d are allowed", len(pattern), MaxPattern)
}

func (s *scope) scan(args [][]byte) kv.Reply {
	a, refusal := parseScan(args)
	if refusal.Kind == kv.Error {
		return refusal
	}
	if a.whole {
		return s.scanPage(a)
	}
	return s.asMaster(func() kv.Reply { return s.scanPage(a) })
}

func (s *scope) scanPage(a scanArgs) kv.Reply {
	if a.none {
		return scanReply(0, nil)
	}
	next, keys, err := s.scanStep(a)
	if err = cmp.Or(err, context.Cause(s.ctx)); err != nil {
		return s.fail(err)
	}
	return scanReply(next, keys)
}

// scanStep saves a transaction round trips. It searches on until COUNT keys match, and once the
// transaction has walked the whole database, it answers a scan with few matches in one step.
func (s *scope) scanStep(a scanArgs) (next uint64, keys [][]byte, err error) {
	filter := s.visible(a.pattern)
	if walked := s.walks.listings[s.db] != nil; walked && a.cursor == 0 && a.keyType == "" && a.pattern != nil {
		if keys, err = s.listKeys(s.db, a.pattern, filter, a.count); err != errTooManyKeys {
			return 0, keys, err
		}
	}
	options := ScanOptions{Count: a.count, DB: s.db, Type: a.keyType, Pattern: string(a.pattern)}
	if s.tx != nil {
		options.Search = MaxScanCount
	}
	if !s.holdKeys(kv.DBSetOf(s.db), options.Pattern) {
		return 0, nil, s.err
	}
	next, keys, err = s.conn.config.Scan(s.ctx, s.walks.within, a.cursor, options)
	if next != 0 {
		s.notePage()
	} else {
		s.notePattern(s.db, options.Pattern)
	}
	return next, s.withOwnWrites(filter(keys), a), err
}

// withOwnWrites corrects a page for what the transaction has written. The first page gets the keys
// that no page may have, since they are new or may have a new type.
func (s *scope) withOwnWrites(keys [][]byte, a scanArgs) [][]byte {
	if a.cursor == 0 {
		isNew := func(key []byte) bool {
			return s.wrote(s.db, key) && (a.keyType != "" || !s.tx.Stored(kv.Key{DB: s.db, Name: string(key)}))
		}
		keys = slices.DeleteFunc(keys, isNew)
		for _, key := range s.writtenKeys(s.db, s.visible(a.pattern)) {
			if isNew(key) {
				keys = append(keys, key)
			}
		}
	}
	return slices.DeleteFunc(keys, func(key []byte) bool {
		if !s.wrote(s.db, key) {
			return false
		}
		is := s.typeOf(s.db, key)
		return is == "none" || a.keyType != "" && is != a.keyType
	})
}

func scanReply(next uint64, keys [][]byte) kv.Reply {
	return kv.Reply{Kind: kv.Array, Items: []kv.Reply{kv.BulkReply(strconv.AppendUint(nil, next, 10)), reply.List(keys, kv.BulkReply)}}
}
