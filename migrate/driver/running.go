package driver

import (
	"slices"
	"sync/atomic"
	"time"

	"shardkv/internal/shard"
	"shardkv/migrate"
)

// key names a task that may be under way once.
type key struct {
	kind  migrate.Kind
	shard shard.ID
}

func keyOf(t migrate.Task) key { return key{t.Kind, t.Shard} }

// job is tasks that are done together.
type job struct {
	first migrate.Task   // all have its kind, donor and config
	tasks []migrate.Task // its own while it is under way: a pull may free some, once
	freed bool           // it did
	again bool           // some have failed before: their donor may serve them no more

	finishing atomic.Bool // a pull has fetched all rows, and only commits and changes remain
}

// fits says whether a task can be done with the others.
func (j *job) fits(t migrate.Task) bool {
	return t.Kind == j.first.Kind && t.Peer == j.first.Peer && t.Epoch == j.first.Epoch && t.Num == j.first.Num
}

// ended says that tasks of a job are no longer under way.
type ended struct {
	job   *job
	freed []migrate.Task // others are; nil: it is over
	err   error          // nil: it did what it was for
}

// running is the loop's own record of tasks.
type running struct {
	jobs    map[*job]bool
	active  map[key]bool          // the tasks of jobs
	failing map[shard.GID]backoff // groups of which the last task failed
	retry   map[key]backoff
	fit     map[shard.GID]int // shards that an answer of a group has room for, as far as is known
	drops   time.Time         // since when drops wait; zero: none does

	askedFrozen time.Time // see pullFrozen
}

func newRunning() running {
	return running{jobs: map[*job]bool{}, active: map[key]bool{}, failing: map[shard.GID]backoff{}, retry: map[key]backoff{}, fit: map[shard.GID]int{}}
}

// backoff is the pause of a task that failed.
type backoff struct {
	pause time.Duration
	until time.Time
	why   error
}

// longer returns the next, longer pause.
func (b backoff) longer(why error) backoff {
	pause := min(max(2*b.pause, firstPause), lastPause)
	if early(why) {
		pause = min(pause, earlyPause)
	}
	return backoff{pause, time.Now().Add(pause), why}
}

// end takes tasks off the record; those that failed pause, twice as long each
// time.
func (r *running) end(e ended) {
	peer := e.job.first.Peer
	if e.freed != nil {
		for _, t := range e.freed {
			delete(r.active, keyOf(t))
			delete(r.retry, keyOf(t)) // its donor answers, and serves it
		}
		e.job.freed, r.fit[peer] = true, len(e.job.tasks)
		return
	}
	delete(r.jobs, e.job)
	if fit, ok := r.fit[peer]; ok && e.err == nil && e.job.first.Kind == migrate.Pull && !e.job.freed && len(e.job.tasks) >= fit {
		r.fit[peer] = 2 * fit
	}
	for _, t := range e.job.tasks {
		k := keyOf(t)
		delete(r.active, k)
		if e.err == nil {
			delete(r.retry, k)
		} else {
			r.retry[k] = r.retry[k].longer(e.err)
		}
	}
	if e.err == nil {
		delete(r.failing, peer)
	} else {
		r.failing[peer] = r.failing[peer].longer(e.err)
	}
}

// count returns how many jobs are under way, drops or others, and how many of
// those need a group.
func (r *running) count(drops bool, gid shard.GID) (all, peers int) {
	for j := range r.jobs {
		if (j.first.Kind == migrate.Drop) == drops {
			if all++; j.first.Peer == gid {
				peers++
			}
		}
	}
	return all, peers
}

// pulls counts the pulls under way. It leaves out those from silent groups, which would keep
// others waiting. A group that refuses is not silent: its next answer may be a large shard.
func (r *running) pulls(silent func(shard.GID) bool) (copying, finishing int) {
	for j := range r.jobs {
		switch {
		case j.first.Kind != migrate.Pull || silent(j.first.Peer):
		case j.finishing.Load():
			finishing++
		default:
			copying++
		}
	}
	return copying, finishing
}

// holdDrops returns how long drops still wait for pulls.
func (r *running) holdDrops(tasks []migrate.Task, now time.Time) time.Duration {
	owed := func(kind migrate.Kind) bool {
		return slices.ContainsFunc(tasks, func(t migrate.Task) bool {
			return t.Kind == kind && (kind == migrate.Pull || !r.active[keyOf(t)])
		})
	}
	if !owed(migrate.Drop) {
		r.drops = time.Time{}
		return 0
	}
	if r.drops.IsZero() {
		r.drops = now
	}
	if !owed(migrate.Pull) {
		return 0
	}
	return r.drops.Add(dropTimeout).Sub(now)
}

// due returns how long a task still has to wait by itself.
func (r *running) due(t migrate.Task, held time.Duration, now time.Time) time.Duration {
	left := r.retry[keyOf(t)].until.Sub(now)
	if t.Kind == migrate.Drop {
		left = max(left, held)
	}
	return left
}

// keeps says whether a pull that waits for its next try keeps its place: its shard may
// be frozen, and one that begins instead may be long. But only the first time, since
// others could wait for ever.
func (r *running) keeps(t migrate.Task) bool {
	return t.Kind == migrate.Pull && t.Cursor.Begun() && r.retry[keyOf(t)].pause == firstPause
}

// together takes on the first of some tasks, and those that can go with it.
func (r *running) together(tasks []migrate.Task, held time.Duration, now time.Time) *job {
	j, most := &job{first: tasks[0], tasks: tasks[:1:1]}, shard.MaxShards
	if j.first.Kind == migrate.Pull {
		most = maxTogether
		if fit, ok := r.fit[j.first.Peer]; ok {
			most = min(most, fit)
		}
		if j.first.Cursor.Begun() { // its next piece fills the answer
			most = 1
		}
	}
	for _, t := range tasks[1:] {
		if len(j.tasks) == most {
			break
		}
		if j.fits(t) && !r.active[keyOf(t)] && r.due(t, held, now) <= 0 {
			j.tasks = append(j.tasks, t)
		}
	}
	for _, t := range j.tasks {
		r.active[keyOf(t)] = true
		_, failed := r.retry[keyOf(t)]
		j.again = j.again || failed
	}
	r.jobs[j] = true
	return j
}
