// Package delta is the client of a cluster's cuts. It keeps a cut pinned, and fetches all of it or what
// differs from an earlier one. It knows nothing of how restore points are stored.
package delta

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
)

const (
	// Nodes may close a pin after 20 s, which leaves time to try several of them.
	renewInterval = 2 * time.Second
	renewTimeout  = 3 * time.Second
	// A cut that has not been read for idleAfter is stalled, or waits for a distant next one.
	idleAfter = 2 * time.Minute
)

// Post calls a route of package backup. A *[]byte out travels as it is, anything else as JSON.
// This package does not repeat a call that has failed.
type Post = func(ctx context.Context, path string, in, out any) error

// Cut is a pinned cut. It is safe for concurrent use.
type Cut struct {
	backup.Cut

	post     Post
	stop     context.CancelFunc
	renewing sync.WaitGroup

	mu       sync.Mutex
	lastRead time.Time
	tally    backup.Tally
	noParent map[shard.GID]string
	detached atomic.Bool
}

// Pin takes a cut of the whole cluster, and keeps it until Close, even if ctx ends.
func Pin(ctx context.Context, post Post, skipCaches bool) (*Cut, error) {
	var cut backup.Cut
	req := backup.CutRequest{Lasting: true, Families: true, Settings: true, Patches: true, SkipCaches: skipCaches}
	if err := post(ctx, backup.PathCut, req, &cut); err != nil {
		return nil, err
	}
	return Resume(ctx, post, State{Cut: cut}), nil
}

// IncludeOnce adds the records of ONCE to the pages. It precedes all reads, and needs cluster version 9.
func (c *Cut) IncludeOnce() {
	for i := range c.Sources {
		c.Sources[i].Once = true
	}
}

// State is what another process needs to take a cut as its parent.
type State struct {
	Cut   backup.Cut   `json:"cut"`
	Tally backup.Tally `json:"tally"`
}

// State is valid once all sources are fetched.
func (c *Cut) State() State { return State{Cut: c.Pins(), Tally: backup.Tally{Keys: c.tally.Keys}} }

// Resume keeps what is left of a cut's pins, as Pin does.
func Resume(ctx context.Context, post Post, s State) *Cut {
	c := &Cut{Cut: s.Cut, post: post, lastRead: time.Now(), tally: s.Tally, noParent: map[shard.GID]string{}}
	ctx, c.stop = context.WithCancel(context.WithoutCancel(ctx))
	c.renewing.Go(func() { c.keep(ctx) })
	return c
}

// Detach is Close, but leaves the pins for Resume. The nodes keep them for some minutes.
func (c *Cut) Detach() {
	c.detached.Store(true)
	c.Close()
}

// Close releases the pins. It is idempotent, and c may be nil.
func (c *Cut) Close() {
	if c != nil {
		c.stop()
		c.renewing.Wait()
	}
}

// keep renews the pins until ctx ends.
func (c *Cut) keep(ctx context.Context) {
	cut := c.Pins()
	for wake.Sleep(ctx, renewInterval) {
		c.mu.Lock()
		cut.Idle = time.Since(c.lastRead) > idleAfter
		c.mu.Unlock()
		c.notify(ctx, backup.PathRenew, cut)
	}
	if !c.detached.Load() {
		c.notify(context.WithoutCancel(ctx), backup.PathRelease, c.Pins())
	}
}

// notify ignores errors: reading shows a pin that is lost, and one that is left over expires.
func (c *Cut) notify(ctx context.Context, path string, cut backup.Cut) {
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	_ = c.post(ctx, path, cut, new(struct{}))
}

// EachPage calls fn with each page of what differs in a source since a parent, and with the number
// of shards that end in the page. It is called once for each source. The parent must have been
// fetched completely. If it is nil, or where its pins are lost, the pages have all keys.
func (c *Cut) EachPage(ctx context.Context, parent *Cut, src backup.Source, fn func(page backup.Page, shards uint) error) error {
	var tally backup.Tally
	noParent := ""
	err := c.read(ctx, parent, src, func(page backup.Page, shards uint) error {
		tally.Add(page.Tally)
		noParent = cmp.Or(noParent, page.NoParent)
		return fn(page, shards)
	})
	if err != nil {
		return err
	}
	if parent != nil {
		tally.Inherit(parent.tally, src.Shards)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tally.Add(tally)
	if noParent != "" {
		c.noParent[src.GID] = noParent
	}
	return nil
}

// EachWholePage is EachPage without a parent. It leaves the results of EachPage as they are,
// so the cut may be a parent meanwhile.
func (c *Cut) EachWholePage(ctx context.Context, src backup.Source, fn func(page backup.Page, shards uint) error) error {
	return c.read(ctx, nil, src, fn)
}

// EachRecord calls fn with the records of all sources.
func (c *Cut) EachRecord(ctx context.Context, fn func(backup.Record) error) error {
	for _, src := range c.Sources {
		err := c.EachWholePage(ctx, src, func(page backup.Page, _ uint) error { return backup.EachRecord(page.Records, fn) })
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *Cut) read(ctx context.Context, parent *Cut, src backup.Source, fn func(page backup.Page, shards uint) error) error {
	for req := c.firstRequest(parent, src); !req.Cursor.Done(src); {
		c.touch()
		parent.touch()
		page, err := c.fetch(ctx, req)
		if err != nil {
			return err
		}
		if err := fn(page, page.Shards-req.Cursor.Shards); err != nil {
			return err
		}
		req.Cursor = page.Cursor
	}
	return nil
}

func (c *Cut) firstRequest(parent *Cut, src backup.Source) backup.PageRequest {
	req := backup.PageRequest{ID: c.ID, Source: src}
	if parent == nil {
		return req
	}
	for _, older := range parent.Sources {
		if older.GID == src.GID {
			req.Parent, req.ParentSource = parent.ID, older
		}
	}
	return req
}

// touch notes that a cut, which may be nil, is being read.
func (c *Cut) touch() {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.lastRead = time.Now()
	}
}

func (c *Cut) fetch(ctx context.Context, req backup.PageRequest) (backup.Page, error) {
	var body []byte
	if err := c.post(ctx, backup.PathPage, req, &body); err != nil {
		return backup.Page{}, err
	}
	page, err := backup.ReadPage(body)
	if err != nil {
		return backup.Page{}, err
	}
	if page.Shards < req.Cursor.Shards || page.Shards > uint(len(req.Source.Shards)) {
		return backup.Page{}, errors.New("a page ends outside its source")
	}
	return page, nil
}

// Replaced returns what the pages hold whole, once all sources are fetched.
func (c *Cut) Replaced() backup.Replaced { return c.tally.Replaced }

// NoParent returns why groups have sent all their keys in spite of a parent, once all sources are fetched.
func (c *Cut) NoParent() map[shard.GID]string { return maps.Clone(c.noParent) }

// Whole says whether the pages need no parent, once all sources are fetched.
func (c *Cut) Whole() bool {
	for s := range shard.ID(c.Shards) {
		if c.tally.Replaced[s] != backup.AllDatabases {
			return false
		}
	}
	return true
}

// Keys returns the number of keys in the cut, once all sources are fetched. It may include some that
// had just expired.
func (c *Cut) Keys() int64 { return c.tally.Total() }
