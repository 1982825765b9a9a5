package caches

import (
	"context"
	"slices"

	"shardkv/group"
	"shardkv/internal/backup"
	"shardkv/internal/kv"
	"shardkv/node/api"
	"shardkv/node/router"
)

// scanCount is how many keys are checked at once.
const scanCount = 1000

// requireEmpty returns the refusal if a database has keys.
func (s *Service) requireEmpty(ctx context.Context, db uint8, refusal error) error {
	return s.eachPage(ctx, db, func([][]byte) error { return refusal })
}

// requireExpiries returns the refusal if a database has a key without an expiry.
func (s *Service) requireExpiries(ctx context.Context, db uint8, refusal error) error {
	conn := s.cfg.Router().Conn()
	defer conn.Close()
	return s.eachPage(ctx, db, func(keys [][]byte) error {
		var cmds []kv.Command
		for _, key := range keys {
			cmds = append(cmds, kv.Command{Op: kv.OpPTTL, DB: db, Args: [][]byte{key}})
		}
		for _, ttl := range conn.Do(ctx, cmds, router.Options{}) {
			if ttl.Kind == kv.Error {
				return unchecked(db, string(ttl.Data))
			}
			if ttl.Int == -1 {
				return refusal
			}
		}
		return nil
	})
}

// eachPage gives check the keys of a database, until it fails. The marker of a restore does not count, since it is never evicted.
func (s *Service) eachPage(ctx context.Context, db uint8, check func(keys [][]byte) error) error {
	var cursor uint64
	for {
		next, keys, err := s.cfg.Router().Scan(ctx, nil, group.Walk{DB: db}, cursor, scanCount)
		if err != nil {
			return unchecked(db, err.Error())
		}
		keys = slices.DeleteFunc(keys, func(key []byte) bool { return backup.IsMarker(db, key) })
		if len(keys) > 0 {
			err = check(keys)
		}
		if err != nil || next == 0 {
			return err
		}
		cursor = next
	}
}

func unchecked(db uint8, why string) error {
	return api.Unavailable("cannot tell whether database %d has keys that must be kept, nothing was changed (%s): "+
		"try again, or skip the check with `shardkv cache set --force`", kv.DBNumber(db), why)
}
