package archive

import (
	"bytes"
	"fmt"
	"sync"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
)

const (
	largeKeyBytes = 1 << 20
	maxLargeKeys  = 16 // that are reported in one chain
)

type dbKey struct {
	db  uint8
	key string
}

// inspector reads the records of a point on their way to the destination. It notes large
// keys, and refuses a cluster that is half restored.
type inspector struct {
	mu    sync.Mutex
	large map[dbKey]int // bytes
}

// wrap returns a function that inspects the pages of one source before fn takes them.
func (in *inspector) wrap(fn pageFunc) pageFunc {
	size := 0 // of the current key
	inspect := func(rec backup.Record) error {
		if !rec.Deleted && rec.DB == backup.MarkerDB && bytes.HasPrefix(rec.Key, []byte(backup.MarkerPrefix)) {
			return fmt.Errorf("a restore is unfinished: let `backup restore` end, or delete the key %.60q in database %d", rec.Key, rec.DB)
		}
		if rec.Offset == 0 {
			size = 0
		}
		size += len(rec.Items)
		if size >= largeKeyBytes && rec.Form == backup.Plain {
			in.note(dbKey{rec.DB, string(rec.Key)}, size)
		}
		return nil
	}
	return func(page backup.Page, shards uint) error {
		if err := backup.EachRecord(page.Records, inspect); err != nil {
			return err
		}
		return fn(page, shards)
	}
}

func (in *inspector) note(k dbKey, size int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.large == nil {
		in.large = map[dbKey]int{}
	}
	if in.large[k] > 0 || len(in.large) < maxLargeKeys {
		in.large[k] = size
	}
}

// reportLargeKeys names the large keys that an increment holds whole, as it does before cluster version 7.
func (w *Writer) reportLargeKeys(m *manifest, large map[dbKey]int) {
	for k, size := range large {
		if w.reported[k] || len(w.reported) == maxLargeKeys || m.replaces(m.shardOf([]byte(k.key)), k.db) {
			continue
		}
		w.reported[k] = true
		w.o.Warn(fmt.Sprintf("the key %.100q in database %d has %.1f MiB, and each point in which it changes stores all of it: "+
			"to save only its changes, upgrade every node, then run `shardkv upgrade finalize`", k.key, kv.DBNumber(k.db), float64(size)/(1<<20)))
	}
}
