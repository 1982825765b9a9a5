package execute

import (
	"errors"
	"fmt"
	"strings"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/redis/clientio"
	"shardkv/node/redis/reply"
)

const (
	watchMemory     = 128 // bytes of a watch beside its key
	maxWatchedBytes = 16 << 20
)

var errWatchFailed = errors.New("TRYAGAIN not executed, because a WATCH before it failed")

// watches are the keys that a connection watches.
type watches struct {
	account *clientio.Account
	list    []txn.Watch
	active  map[kv.Key]bool // false: its WATCH failed
	excess  bool            // a WATCH passed a limit
	bytes   int64
}

func (c *conn) watch(args [][]byte) kv.Reply {
	if c.multi.open {
		return kv.ErrorReply("ERR WATCH inside MULTI is not allowed")
	}
	keys, err := c.multi.watches.admit(c.client.DB(), args[1:])
	if err == nil && len(keys) > 0 {
		var started []txn.Watch
		started, err = c.session.open().Watch(c.session.ctx, keys, c.config.Redirect)
		c.multi.watches.settle(keys, started, err)
	}
	if err != nil {
		return reply.Error(err)
	}
	return reply.OK
}

func (c *conn) unwatch([][]byte) kv.Reply {
	c.multi.watches.drop()
	return reply.OK
}

// incomplete says that the client may rely on a watch that does not exist.
func (w *watches) incomplete() bool { return w.excess || len(w.list) < len(w.active) }

// admit returns the keys that are not watched yet, each once.
func (w *watches) admit(db uint8, names [][]byte) (keys []kv.Key, err error) {
	seen := make(map[kv.Key]bool)
	if w.active == nil {
		w.active = make(map[kv.Key]bool)
	}
	for _, name := range names {
		key, size := kv.Key{DB: db, Name: string(name)}, int64(len(name))
		active, known := w.active[key]
		if !known {
			if size > kv.MaxKey || len(w.active) == txn.MaxKeys || w.bytes+size > maxWatchedBytes {
				w.excess = true
				return nil, fmt.Errorf("ERR a connection watches at most %d keys, of %d bytes each and %d together", txn.MaxKeys, kv.MaxKey, maxWatchedBytes)
			}
			if err := w.account.Keep(size + watchMemory); err != nil {
				w.excess = true
				return nil, err
			}
			w.active[key], w.bytes = false, w.bytes+size
		}
		if !active && !seen[key] {
			keys, seen[key] = append(keys, key), true
		}
	}
	return keys, nil
}

// settle records how the WATCH of admitted keys ended.
func (w *watches) settle(keys []kv.Key, started []txn.Watch, err error) {
	for _, key := range keys {
		if err == nil {
			w.active[key] = true
		} else if isRedirection(err) { // the client takes its transaction elsewhere
			delete(w.active, key)
			w.bytes -= int64(len(key.Name))
			w.account.Release(int64(len(key.Name)) + watchMemory)
		}
	}
	if err == nil {
		w.list = append(w.list, started...)
	}
}

func isRedirection(err error) bool {
	code, _, _ := strings.Cut(err.Error(), " ")
	return code == "MOVED" || code == "CROSSSLOT"
}

func (w *watches) drop() {
	w.account.Release(w.bytes + int64(len(w.active))*watchMemory)
	*w = watches{account: w.account}
}
