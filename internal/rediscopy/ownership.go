package rediscopy

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"shardkv/internal/base/durable"
)

// importPrefix begins the names of the connections whose writes a node counts apart.
const importPrefix = "shardkv-import-"

// ErrNotEmpty is wrapped by an import that would overwrite keys.
var ErrNotEmpty = errors.New("the cluster has keys")

var (
	errNoRecord    = errors.New("this host has no record that they are an unfinished copy by the same command")
	errOtherWriter = errors.New("another client has written to shardkv since the copy began")
	errUnsure      = errors.New("another client may have written since the copy began, as a node has restarted, does not answer or runs an older release")
	errCopyFlushed = errors.New("shardkv has been flushed")
)

// ownership says that the keys in some databases, as far as the filter keeps them, are a copy of one source, so that an import may
// overwrite and delete them. It ends when another client writes there, or when the source loses data.
// It is kept in a file, since a key would spoil an exact copy.
type ownership struct {
	Client   string                `json:"client"`   // the name of the copy's connections to shardkv
	Occupied []int                 `json:"occupied"` // databases that had keys before, and are no part of the copy
	Source   positions             `json:"source"`   // the newest that were seen; nil until a copy begins
	Nodes    map[string]writeCount `json:"nodes"`    // by name
	Written  bool                  `json:"written"`  // by another client
	Flushed  bool                  `json:"flushed"`

	file    string
	warn    func(string) // optional
	saved   []byte
	unsaved bool // warn has been told
	running bool // this process has claimed it, and has watched the nodes since
}

// loadOwnership gives the connections to shardkv the name of the copy.
func loadOwnership(o *Options) *ownership {
	owner := new(ownership)
	data, _ := os.ReadFile(o.StateFile) // Without a record, only empty databases are accepted.
	if json.Unmarshal(data, owner) != nil || owner.Nodes == nil {
		owner = &ownership{Client: importPrefix + rand.Text()}
	}
	owner.file = o.StateFile
	o.Shardkv.clientName = owner.Client
	return owner
}

// claim begins a copy if the databases that it would write are empty, and resumes one if their keys are
// an earlier copy. Otherwise its error is ErrNotEmpty.
func (o *ownership) claim(ctx context.Context, l *link, source positions, wouldWrite func(db int) (bool, error)) (resumed bool, err error) {
	reports, complete := l.writes.poll(ctx) // before the keys are listed, so that no write falls in between
	examples, err := l.exampleKeys(ctx)
	if err != nil {
		return false, err
	}
	occupied := slices.Sorted(maps.Keys(examples))
	for _, db := range occupied {
		needed, err := wouldWrite(db)
		if err != nil {
			return false, err
		}
		if !needed {
			continue
		}
		if err := o.resumable(db, source, reports.sum(o.covers(l)), complete); err != nil {
			return false, fmt.Errorf("%w in database %d, such as %.100q, and %w", ErrNotEmpty, db, examples[db], err)
		}
		resumed = true
	}
	if !resumed {
		o.Occupied = occupied
		o.Nodes = reports.sum(o.covers(l))
		o.Written = false
		o.Flushed = false
	}
	o.Source = source
	o.running = true
	o.save()
	return resumed, nil
}

// covers returns the test for the databases of the copy.
func (o *ownership) covers(l *link) func(db int) bool {
	return func(db int) bool { return l.Redis.covers(db) && !slices.Contains(o.Occupied, db) }
}

// resumable says why the keys of a database must be left alone. A node forgets its counts when it
// restarts, which is harmless only if they were read until then.
func (o *ownership) resumable(db int, source positions, counts map[string]writeCount, complete bool) error {
	if o.Source == nil || slices.Contains(o.Occupied, db) {
		return errNoRecord
	}
	if err := source.continues(o.Source); err != nil {
		return err
	}
	unchanged := complete && maps.Equal(counts, o.Nodes)
	o.noteWrites(counts)
	switch {
	case o.Written, o.Flushed:
		return errOtherWriter
	case unchanged, o.running && len(counts) > 0:
		return nil
	}
	return errUnsure
}

// watch notes the writes of other clients.
func (o *ownership) watch(ctx context.Context, l *link) {
	reports, _ := l.writes.poll(ctx)
	o.noteWrites(reports.sum(o.covers(l)))
	o.save()
}

func (o *ownership) noteWrites(counts map[string]writeCount) {
	for node, now := range counts {
		before, known := o.Nodes[node]
		if before.RunID != now.RunID {
			before = writeCount{}
		}
		if known { // The first counts of a node may be older than the copy.
			o.Written = o.Written || now.Writes != before.Writes
			o.Flushed = o.Flushed || now.Flushes > before.Flushes
		}
	}
	maps.Copy(o.Nodes, counts)
}

// advance records newer positions of the source, unless it may have lost data.
func (o *ownership) advance(source positions) error {
	if err := source.continues(o.Source); err != nil {
		return err
	}
	o.Source = source
	o.save()
	return nil
}

// save writes the file if it has changed.
func (o *ownership) save() {
	data, _ := json.Marshal(o) // it has only numbers and strings
	if o.file == "" || bytes.Equal(data, o.saved) {
		return
	}
	o.saved = data
	err := os.MkdirAll(filepath.Dir(o.file), 0o700)
	if err == nil {
		err = durable.WriteFile(o.file, data)
	}
	if err != nil {
		o.release() // an older claim must not outlast this one
	}
	if err != nil && !o.unsaved && o.warn != nil {
		o.warn(fmt.Sprintf("%v; another --follow will need empty databases", err))
	}
	o.unsaved = err != nil
}

func (o *ownership) release() { os.Remove(o.file) }
