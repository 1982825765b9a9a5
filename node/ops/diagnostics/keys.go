package diagnostics

import (
	"context"
	"strconv"
	"time"

	"shardkv/group"
	"shardkv/internal/base/glob"
	"shardkv/internal/diag"
	"shardkv/internal/kv"
	"shardkv/node/access/acl"
	"shardkv/node/access/rights"
	"shardkv/node/api"
)

// A step of a search ends once it has enough keys or has used its time.
const (
	searchKeys    = 50
	searchTime    = time.Second
	maxSearchPage = 5000
)

// Search returns keys that match a pattern and that the user may read, from a cursor of SCAN on.
func (s *Service) Search(ctx context.Context, u *acl.User, db int, pattern string, cursor uint64) (diag.Found, error) {
	if err := rights.List(u, db); err != nil {
		return diag.Found{}, forbidden(err)
	}
	if err := s.checkDB(db); err != nil {
		return diag.Found{}, err
	}
	found := diag.Found{Keys: []diag.KeyName{}}
	start := time.Now()
	for page := searchKeys; ; page = min(2*page, maxSearchPage) {
		next, keys, err := s.cfg.Router.Scan(ctx, nil, group.Walk{DB: kv.DBOf(db)}, cursor, page)
		if err != nil {
			return diag.Found{}, unavailable(err.Error())
		}
		for _, key := range keys {
			if ctx.Err() != nil { // long keys and patterns take long to compare
				return diag.Found{}, ctx.Err()
			}
			if !u.CanRead(key) {
				continue
			}
			found.Searched++
			if glob.Match([]byte(pattern), key, false) {
				found.Keys = append(found.Keys, diag.KeyName{Key: string(key), KeyBase64: diag.Base64(string(key))})
			}
		}
		if next == 0 {
			return found, nil
		}
		cursor = next
		if len(found.Keys) >= searchKeys/2 || time.Since(start) >= searchTime {
			found.Next = strconv.FormatUint(cursor, 10)
			return found, nil
		}
	}
}

func (s *Service) checkDB(db int) error {
	if !s.cfg.Joined() {
		return unavailable(api.ErrNotJoined.Error())
	}
	if db >= kv.Databases {
		return api.Invalid("there is no database %d: want 0 to %d", db, kv.Databases-1)
	}
	return nil
}
