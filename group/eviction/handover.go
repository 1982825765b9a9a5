package eviction

import (
	"context"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/durable"
	"shardkv/internal/base/wake"
	"shardkv/internal/cache"
	"shardkv/internal/shard"
)

const (
	// fetchWait bounds how long a shard is pending.
	fetchWait = 2 * time.Second
	// silentWait is how long a holder may take for its first page, once another of its group has sent all.
	silentWait = 100 * time.Millisecond
	// A page is requested up to fetchTries times, with fetchPause after each failure.
	fetchTries = 100
	fetchPause = 250 * time.Millisecond
	// fileFormat is the first byte of the saved records. The encoded accesses follow.
	fileFormat = 1
)

// Maintain keeps the replica's records complete and within their memory, until ctx ends.
func (e *Evictor) Maintain(ctx context.Context, gid shard.GID) {
	var fetches sync.WaitGroup
	defer fetches.Wait()
	var fitted time.Time
	copies := make([]shardCopy, e.view().Shards())
	for ctx.Err() == nil {
		moved := e.published.Moved.Next()
		if time.Since(fitted) >= recheck/2 {
			fitted = time.Now()
			e.fitRecords()
		}
		if e.reloaded.Swap(false) {
			clear(copies)
		}
		e.startFetches(ctx, &fetches, e.missing(gid, copies))
		wake.Await(ctx, moved, wake.Together(recheck))
	}
}

// Reloaded says that the replica has skipped entries, as by a snapshot, so its records lack uses.
func (e *Evictor) Reloaded() { e.reloaded.Store(true) }

// shardCopy is what Maintain knows of one shard.
type shardCopy struct {
	birth uint64
	donor shard.GID // 0 = unknown
	asked bool      // its fetches have begun
}

// holder is a replica that may have a record.
type holder struct {
	node string
	gid  shard.GID
}

// missing returns whom to ask for the served shards that have had no fetch yet, and marks these.
// It names the group's other replicas, and those of a shard's former owner.
func (e *Evictor) missing(gid shard.GID, copies []shardCopy) map[holder][]shard.ID {
	view, peers := e.view(), e.connected()
	if peers == nil {
		return nil
	}
	wanted := map[holder][]shard.ID{}
	for s := range shard.ID(len(copies)) {
		c, state := &copies[s], view.Shard(s)
		if c.birth != state.Birth {
			*c = shardCopy{birth: state.Birth, donor: state.Peer}
		}
		if c.asked || !state.Status.Serves() || len(view.Caches()) == 0 {
			continue
		}
		for _, from := range []shard.GID{gid, c.donor} {
			for _, node := range peers.Holders(from, from != gid) {
				h := holder{node, from}
				wanted[h] = append(wanted[h], s)
				c.asked = true
			}
		}
	}
	return wanted
}

// startFetches asks all holders at once. Their shards are pending meanwhile, for at most fetchWait.
// A silent holder is given up sooner if another of its group has answered, since writers may be waiting.
func (e *Evictor) startFetches(ctx context.Context, fetches *sync.WaitGroup, wanted map[holder][]shard.ID) {
	byGroup := map[shard.GID][]*handover{}
	for from, shards := range wanted {
		e.pending.add(shards, 1)
		release := sync.OnceFunc(func() {
			e.pending.add(shards, -1)
			e.Recheck()
		})
		byGroup[from.gid] = append(byGroup[from.gid], &handover{from: from, shards: shards, release: release})
	}
	for _, group := range byGroup {
		for _, h := range group {
			fetches.Go(func() {
				if e.fetch(ctx, h) && wake.Sleep(ctx, silentWait) {
					releaseSilent(group)
				}
			})
		}
	}
}

// handover is the fetch of one holder's records.
type handover struct {
	from     holder
	shards   []shard.ID
	release  func() // eviction no longer waits for it
	answered atomic.Bool
}

func releaseSilent(group []*handover) {
	for _, h := range group {
		if !h.answered.Load() {
			h.release()
		}
	}
}

// fetch merges a holder's records. It says whether it got them all.
func (e *Evictor) fetch(ctx context.Context, h *handover) bool {
	defer h.release()
	defer time.AfterFunc(fetchWait, h.release).Stop()
	for _, u := range e.view().Caches() {
		for _, s := range h.shards {
			cursor := cache.Cursor{GID: h.from.gid, DB: u.DB, Shard: s}
			for more := true; more; more = cursor.From != 0 {
				page, err := e.fetchPage(ctx, h.from.node, cursor)
				if err != nil {
					return false
				}
				h.answered.Store(true)
				e.AddAccesses(page.Accesses)
				cursor.From = page.Next
			}
		}
	}
	return true
}

func (e *Evictor) fetchPage(ctx context.Context, node string, c cache.Cursor) (cache.Page, error) {
	for try := 1; ; try++ {
		page, err := e.connected().Page(ctx, node, c)
		if err == nil || try == fetchTries || !wake.Sleep(ctx, fetchPause) {
			return page, err
		}
	}
}

// Page returns a part of this replica's record of a shard.
func (e *Evictor) Page(c cache.Cursor) cache.Page {
	r := e.records[c.DB].Load()
	if r == nil || int(c.Shard) >= len(r.shards) {
		return cache.Page{}
	}
	return r.shards[c.Shard].Page(c)
}

// Save writes the records to a file, for the case that no other replica outlasts a restart.
func (e *Evictor) Save(file string) error {
	view := e.view()
	if len(view.Caches()) == 0 {
		return nil
	}
	data := []byte{fileFormat}
	for _, u := range view.Caches() {
		for s := range shard.ID(view.Shards()) {
			cursor := cache.Cursor{DB: u.DB, Shard: s}
			for more := true; more; more = cursor.From != 0 {
				page := e.Page(cursor)
				data = append(data, page.Accesses...)
				cursor.From = page.Next
			}
		}
	}
	return durable.WriteSealed(file, data)
}

// Load reads what Save wrote. The records are only advice, so a bad file is ignored.
// It deletes the file, which after a later crash would make all newer keys seem the oldest.
func (e *Evictor) Load(file string) {
	data, err := durable.ReadSealed(file)
	if err == nil && len(data) > 0 && data[0] == fileFormat {
		for _, u := range e.view().Caches() {
			e.record(u.DB)
		}
		e.fitRecords() // Otherwise the tables would grow without regard to the memory.
		e.AddAccesses(data[1:])
	}
	_ = os.Remove(file)
}
