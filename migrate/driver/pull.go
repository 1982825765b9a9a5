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
	"shardkv/internal/failpoint"
	"shardkv/internal/shard"
	"shardkv/internal/wake"
	"shardkv/migrate"
)

// fetched is pieces of shards, or why there are none.
type fetched struct {
	raw    []byte
	chunks []machine.Chunk
	err    error
}

// last returns the piece that may not be the end of its shard.
func (f fetched) last() machine.Chunk { return f.chunks[len(f.chunks)-1] }

// pull brings shards here that are small enough to come together, or one, piece
// by piece: the next one is fetched while the present one goes through the log.
// From the first piece on the donor's copy is frozen, so it does not matter which of
// its replicas answers, or when.
func (d *Driver) pull(ctx context.Context, j *job) error {
	var places []migrate.Place
	for _, t := range j.tasks {
		d.edit(t, func(*Progress) {})
		places = append(places, migrate.Place{Shard: t.Shard, Cursor: t.Cursor})
	}
	d.begins(ctx, j.first)
	defer d.ends(j.first)
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel() // ends a fetch that nobody waits for
	fetch := func(begun bool, places ...migrate.Place) <-chan fetched {
		c := make(chan fetched, 1)
		wg.Go(func() { c <- d.fetch(ctx, j.first, begun, places) })
		return c
	}
	next, first := fetch(j.again || j.first.Cursor.Begun(), places...), true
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
		if !last.Last {
			next = fetch(true, migrate.Place{Shard: last.Shard, Cursor: last.Next})
		}
		failpoint.Hit("driver.chunk.before")
		err := agreed(d.take(ctx, f.raw))
		failpoint.Hit("driver.chunk.after")
		d.came(j, f, err == nil)
		if err != nil || last.Last {
			return err
		}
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

// fetch asks a donor for the pieces at some places, once the rate allows it. begun: the
// donor may serve these shards no more.
func (d *Driver) fetch(ctx context.Context, donor migrate.Task, begun bool, places []migrate.Place) (f fetched) {
	size, err := d.limit.wait(ctx, begun)
	if err != nil {
		return fetched{err: err}
	}
	bound := askBound
	if _, asked := d.hasAnswered(donor.Peer); !asked {
		bound = firstBound
	}
	asking, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	failpoint.Hit("driver.pull.before")
	f.raw, f.chunks, f.err = d.cfg.Donors.Chunks(asking, donor.Peer, donor.Epoch, places, size)
	failpoint.Hit("driver.pull.after")
	if ctx.Err() == nil { // else we took the question back
		d.answered(donor.Peer, f.err)
	}
	d.limit.settle(size, len(f.raw))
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
		wake.Poke(d.heard)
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
	ctx, cancel := context.WithTimeout(ctx, askBound)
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
func (d *Driver) came(j *job, f fetched, taken bool) {
	for _, c := range f.chunks {
		i := slices.IndexFunc(j.tasks, func(t migrate.Task) bool { return t.Shard == c.Shard })
		d.edit(j.tasks[i], func(p *Progress) {
			if taken {
				p.Bytes, p.Last, p.WaitsFor = p.Bytes+c.DataBytes(), time.Now(), ""
			} else {
				p.Again += int64(c.Size())
			}
		})
	}
	if d.cfg.Metrics.Pulled != nil {
		d.cfg.Metrics.Pulled(len(f.raw), taken)
	}
}

// waits notes why a shard does not get on.
func (d *Driver) waits(t migrate.Task, err error) {
	if t.Kind == migrate.NextConfig {
		return // no shard waits for that
	}
	why := err.Error()
	if early(err) { // each of its replicas says so
		why = fmt.Sprintf("not yet at config %d", t.Num)
	}
	d.edit(t, func(p *Progress) { p.WaitsFor = fmt.Sprintf("group %d: %s", t.Peer, why) })
}

// early says whether a donor refused because it has yet to take the config.
func early(err error) bool {
	var refused *machine.RefusedError
	return errors.As(err, &refused) && refused.Outcome == migrate.Early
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
