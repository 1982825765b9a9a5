package rediscopy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"time"

	"shardkv/internal/base/durable"
)

var (
	errNotEmpty    = errors.New("shardkv has keys")
	errCopyFlushed = errors.New("shardkv has been flushed")
)

// ownership says that the cluster's keys are a copy of one source, which Follow may delete
// from. It is kept in a file, since a key would spoil an exact copy.
//
// It ends when another client flushes, or writes while Follow does not. Clients move in only
// after the source's writers have stopped, so Follow is idle then, however it ends.
type ownership struct {
	Idle    bool       `json:"idle"` // Follow has not written since Calls were counted
	Calls   writeCalls `json:"calls"`
	Written bool       `json:"written"` // by another client
	Flushed bool       `json:"flushed"`

	file      string
	warn      func(string)
	unsaved   bool // warn has been told
	lastWrite time.Time
}

// claim refuses a destination with keys, unless they are an earlier copy.
func (o *ownership) claim(ctx context.Context, l *link, rescan bool) (empty bool, err error) {
	err = l.scanShardkv(ctx, l.dst, func(c copier, names []string) error {
		return fmt.Errorf("%w in database %d, such as %.100q", errNotEmpty, c.db, names[0])
	})
	if empty = err == nil; !empty && !errors.Is(err, errNotEmpty) {
		return false, err
	}
	const hint = "--follow would delete or replace them, so empty the databases first, or use import without --follow"
	if !empty && !rescan {
		if data, _ := os.ReadFile(o.file); json.Unmarshal(data, o) != nil {
			return false, fmt.Errorf("%w, and this host has no record of following that source into it: %s", err, hint)
		}
	}
	o.count(ctx, l)
	if !empty && (o.Written || o.Flushed) && !(rescan && l.sharesCluster()) {
		return false, fmt.Errorf("%w, and has taken other writes than those of --follow: %s", err, hint)
	}
	o.Written, o.Flushed = false, false
	o.save()
	return empty, nil
}

// sharesCluster reports whether databases that are not copied have keys. The nodes' counts
// then say nothing about the copy.
func (l *link) sharesCluster() bool { return l.dst.keys(allDatabases) > l.dst.keys(l.Redis.db) }

// beginWrite must precede Follow's writes.
func (o *ownership) beginWrite(ctx context.Context, l *link) {
	if o.lastWrite = time.Now(); o.Idle {
		o.count(ctx, l)
		o.Idle = false
		o.save()
	}
}

// endWrites records that all writes until the next beginWrite are another client's.
func (o *ownership) endWrites(ctx context.Context, l *link) {
	o.count(ctx, l)
	o.Idle = true
	o.save()
}

// count keeps the last counts of a node that does not answer.
func (o *ownership) count(ctx context.Context, l *link) {
	now := countWrites(ctx, l.dst)
	since := now.since(o.Calls)
	o.Written, o.Flushed = o.Written || o.Idle && since.Writes > 0, o.Flushed || since.Flushes > 0
	if o.Calls == nil {
		o.Calls = writeCalls{}
	}
	maps.Copy(o.Calls, now)
}

func (o *ownership) save() {
	data, _ := json.Marshal(o) // it has only numbers and strings
	err := os.MkdirAll(filepath.Dir(o.file), 0o700)
	if err == nil {
		err = durable.WriteFile(o.file, data)
	}
	if err != nil {
		os.Remove(o.file) // an older claim must not outlast this one
	}
	if err != nil && !o.unsaved {
		o.warn(fmt.Sprintf("%v; another --follow will need empty databases", err))
	}
	o.unsaved = err != nil
}
