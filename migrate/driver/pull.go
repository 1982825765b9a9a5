package driver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/failpoint"
	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// rateWindow is over about how long Progress.Rate is averaged.
const rateWindow = 3 * time.Second

// urgency says how a request for chunks is paced.
type urgency uint8

const (
	starting urgency = iota // keeps to the rate and to its pauses
	begun                   // keeps to the rate
	urgent                  // the donor's clients wait for it
)

// urgencyAt returns that of a copy which is so many bytes of changes behind.
func urgencyAt(c migrate.Cursor, backlog uint64) urgency {
	switch {
	case c.Phase == migrate.CatchUp || backlog > 0:
		return urgent
	case c.Begun():
		return begun
	}
	return starting
}

// fetched is pieces of shards, or why there are none.
type fetched struct {
	raw    []byte
	chunks []machine.Chunk
	err    error
	asked  time.Time
}

// last returns the piece that may not be the end of its shard.
func (f fetched) last() machine.Chunk { return f.chunks[len(f.chunks)-1] }

// pull brings shards here that are small enough to come together, or one, piece
// by piece: the next one is fetched while the present one goes through the log.
func (d *Driver) pull(ctx context.Context, j *job) error {
	for _, t := range j.tasks {
		d.edit(t, func(*Progress) {})
	}
	d.begins(ctx, j.first)
	defer d.ends(j.first)
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel() // ends a fetch that nobody waits for
	fetch := func(u urgency, places ...migrate.Place) <-chan fetched {
		c := make(chan fetched, 1)
		wg.Go(func() { c <- d.fetch(ctx, j.first, u, places) })
		return c
	}
	u := urgencyAt(j.first.Cursor, 0)
	if j.again {
		u = max(u, begun)
	}
	next, first := fetch(u, placesOf(j.tasks)...), true
	for {
		f := <-next
		if f.err != nil {
			return f.err
		}
		if first {
			d.free(j, f.chunks)
			first = false
		}
		last := f.last()
		d.noteFinishing(j, last)
		at, u := migrate.Place{Shard: last.Shard, Cursor: last.Next}, max(begun, urgencyAt(last.Next, last.Backlog))
		// A request that may freeze the shard waits until all else is committed here.
		prefetch := !last.Last && last.Next.Phase != migrate.CatchUp
		if prefetch {
			next = fetch(u, at)
		}
		failpoint.Hit("driver.chunk.before")
		err := agreed(d.take(ctx, f.raw))
		failpoint.Hit("driver.chunk.after")
		d.came(j.tasks, f, err == nil)
		if err != nil || last.Last {
			return err
		}
		if !prefetch {
			failpoint.Hit("driver.catchup.before")
			next = fetch(u, at)
		}
	}
}

// noteFinishing lets the next pull begin once all rows have been fetched. A frozen shard of several
// chunks keeps its place, because nobody would serve it while a repeated pull waits for another.
func (d *Driver) noteFinishing(j *job, c machine.Chunk) {
	whole := c.Last && !c.From.Begun()
	finishing := whole || c.Next.Phase == migrate.CatchUp
	j.finishing.Store(finishing)
	if finishing {
		wake.Poke(d.room)
	}
}

// free gives up the shards of a job of which nothing came: other jobs pull them.
func (d *Driver) free(j *job, chunks []machine.Chunk) {
	var kept, freed []migrate.Task
	for _, t := range j.tasks {
		if slices.ContainsFunc(chunks, func(c machine.Chunk) bool { return c.Shard == t.Shard }) {
			kept = append(kept, t)
		} else {
			freed = append(freed, t)
		}
	}
	j.tasks = kept
	if freed != nil {
		d.done <- ended{job: j, freed: freed}
	}
}

// fetch asks a donor for the pieces at some places, once the rate allows it.
func (d *Driver) fetch(ctx context.Context, donor migrate.Task, u urgency, places []migrate.Place) (f fetched) {
	size := d.limit.chunkBytes()
	if u != urgent {
		if size, f.err = d.limit.wait(ctx, u == begun); f.err != nil {
			return f
		}
	}
	bound := askTimeout
	if _, asked := d.hasAnswered(donor.Peer); !asked {
		bound = firstTimeout
	}
	asking, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	failpoint.Hit("driver.pull.before")
	f.asked = time.Now()
	f.raw, f.chunks, f.err = d.cfg.Donors.Chunks(asking, donor.Peer, donor.Epoch, places, size)
	failpoint.Hit("driver.pull.after")
	if ctx.Err() == nil { // else we took the question back
		d.answered(donor.Peer, f.err)
	}
	if u != urgent {
		paid := len(f.raw)
		for _, c := range f.chunks {
			paid -= int(c.Resent) // or writers would starve the copy
		}
		d.limit.settle(size, paid)
	}
	d.pulled.Add(int64(len(f.raw)))
	return f
}

// answered notes whether a group answers; a refusal is an answer.
func (d *Driver) answered(gid shard.GID, err error) {
	var refused *machine.RefusedError
	now := err == nil || errors.As(err, &refused)
	d.mu.Lock()
	before := d.answers[gid]
	d.answers[gid] = now
	d.mu.Unlock()
	if now && !before {
		wake.Poke(d.room)
	}
}

// hasAnswered says whether a group answered the last time, and whether it was asked.
func (d *Driver) hasAnswered(gid shard.GID) (answered, asked bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	answered, asked = d.answers[gid]
	return answered, asked
}

// silent says whether a group was asked and did not answer the last time.
func (d *Driver) silent(gid shard.GID) bool {
	answered, asked := d.hasAnswered(gid)
	return asked && !answered
}

func (d *Driver) take(ctx context.Context, raw []byte) (migrate.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return d.cfg.Group.TakeChunks(ctx, raw)
}

// Progress returns how far each pull is that has begun, or cannot for a reason of
// its own: not those that only wait for their turn.
func (d *Driver) Progress() map[shard.ID]Progress {
	d.mu.Lock()
	defer d.mu.Unlock()
	begun := maps.Clone(d.progress)
	maps.DeleteFunc(begun, func(_ shard.ID, p Progress) bool { return !p.queued.IsZero() })
	return begun
}

// queues notes that a shard of which nothing has come waits for its turn.
func (d *Driver) queues(t migrate.Task, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p, ok := d.progress[t.Shard]; ok && p.Num == t.Num && p.Last.IsZero() && p.queued.IsZero() {
		p.queued = now
		d.progress[t.Shard] = p
	}
}

// prune forgets the progress of shards that owe nothing any more.
func (d *Driver) prune(tasks []migrate.Task) {
	owed := make(map[shard.ID]uint64, len(tasks))
	for _, t := range tasks {
		if t.Kind != migrate.NextConfig {
			owed[t.Shard] = t.Num
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.progress, func(s shard.ID, p Progress) bool { return owed[s] != p.Num })
}

// came notes pieces of shards.
func (d *Driver) came(tasks []migrate.Task, f fetched, taken bool) {
	for _, c := range f.chunks {
		i := slices.IndexFunc(tasks, func(t migrate.Task) bool { return t.Shard == c.Shard })
		var frozen time.Time
		d.edit(tasks[i], func(p *Progress) {
			if !c.Live && !c.Restarts() && p.frozen.IsZero() {
				p.frozen = f.asked
			}
			if frozen = p.frozen; taken {
				p.add(c)
			} else {
				p.Again += int64(c.Size())
			}
		})
		if c.Live {
			d.copying.Store(true)
		}
		if taken && c.Last && d.cfg.Metrics.Paused != nil {
			d.cfg.Metrics.Paused(time.Since(frozen))
		}
	}
	if d.cfg.Metrics.Pulled != nil {
		d.cfg.Metrics.Pulled(len(f.raw), taken)
	}
}

// add counts a chunk that was taken.
func (p *Progress) add(c machine.Chunk) {
	n, now := c.DataBytes()-int64(c.Resent), time.Now()
	if !p.Last.IsZero() && now.After(p.Last) {
		before := min(p.measured, rateWindow)
		p.measured = before + now.Sub(p.Last)
		p.Rate = int64((float64(p.Rate)*before.Seconds() + float64(n)) / p.measured.Seconds())
	}
	p.Bytes, p.Last, p.WaitsFor = p.Bytes+n, now, ""
	if c.Restarts() {
		p.First, p.Bytes, p.Again = c.Next, 0, p.Again+p.Bytes
	}
}

// waits notes why a shard does not get on.
func (d *Driver) waits(t migrate.Task, err error) {
	if t.Kind == migrate.NextConfig {
		return // no shard waits for that
	}
	why := err.Error()
	if allEarly(err) && t.Cursor.Journal == 0 {
		why = fmt.Sprintf("not yet at config %d", t.Num)
	}
	d.edit(t, func(p *Progress) { p.WaitsFor = fmt.Sprintf("group %d: %s", t.Peer, why) })
}

// early says whether a donor refused because it has yet to take the config.
func early(err error) bool {
	var refused *machine.RefusedError
	return errors.As(err, &refused) && refused.Outcome == migrate.Early
}

// allEarly says whether all of a donor's replicas were early. Its followers also say so
// of a shard that their leader has not been asked for.
func allEarly(err error) bool {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return !slices.ContainsFunc(joined.Unwrap(), func(err error) bool { return !allEarly(err) })
	}
	return early(err)
}

func (d *Driver) edit(t migrate.Task, fn func(*Progress)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.progress[t.Shard]
	if p.Num != t.Num {
		p = Progress{From: t.Peer, Num: t.Num, First: t.Cursor, Started: time.Now()}
	}
	if !p.queued.IsZero() { // that time is no lack of progress
		p.Started, p.queued = p.Started.Add(time.Since(p.queued)), time.Time{}
	}
	fn(&p)
	d.progress[t.Shard] = p
}
