package coordinator

import (
	"context"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/waitlist"
	"shardkv/internal/kv"
)

const (
	batchJobs     = 256
	batchKeyBytes = 256 << 10 // of the declared keys, each with keyOverhead
	keyOverhead   = 64
	// handOverAfter is how long a batch holds up its queue. It may run a slow script, or
	// wait for a group that the next batch does not need.
	handOverAfter = 500 * time.Millisecond
)

// queues lines up the jobs that declare a common key, which would only abort each other.
type queues struct {
	mu     sync.Mutex
	byKey  map[kv.Key]claim
	made   uint64
	lostAt time.Time // when a client last hung up in a queue that was advancing
}

// claim is the queue of a key, and how many jobs have declared the key.
type claim struct {
	queue *queue
	jobs  int
}

// queue runs one batch at a time, on the goroutine of the batch's first job.
type queue struct {
	num      uint64
	running  bool
	servedAt time.Time // when a batch last finished any job
	most     int       // jobs of the next batch
	again    []*job    // that their batch has left pending, and that go first
	waiting  waitlist.List[*job]
}

// run returns once a job is no longer pending, or its context has ended.
func (qs *queues) run(j *job, runBatch func([]*job)) {
	q := qs.join(j)
	defer qs.leave(q, j)
	for {
		jobs := qs.await(q, j)
		if jobs == nil {
			return
		}
		timer := time.AfterFunc(handOverAfter, func() { qs.advance(q, nil, true) })
		runBatch(jobs)
		qs.advance(q, jobs, timer.Stop())
	}
}

// join takes the oldest queue of the job's keys, so that overlapping queues merge.
func (qs *queues) join(j *job) (q *queue) {
	j.turn = make(chan []*job, 1)
	qs.mu.Lock()
	defer qs.mu.Unlock()
	for _, key := range j.keys {
		if other := qs.byKey[key].queue; other != nil && (q == nil || other.num < q.num) {
			q = other
		}
	}
	if q == nil {
		qs.made++
		q = &queue{num: qs.made, most: batchJobs}
	}
	if qs.byKey == nil {
		qs.byKey = map[kv.Key]claim{}
	}
	for _, key := range j.keys {
		qs.byKey[key] = claim{q, qs.byKey[key].jobs + 1}
	}
	j.place = q.waiting.Push(j)
	q.start()
	return q
}

func (qs *queues) leave(q *queue, j *job) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if j.ctx.Err() == context.Canceled {
		q.waiting.NoteHangUp(j.place)
		if q.len() > 0 && time.Since(q.servedAt) < handOverAfter {
			qs.lostAt = time.Now()
		}
	}
	for _, key := range j.keys {
		if c := qs.byKey[key]; c.jobs > 1 {
			qs.byKey[key] = claim{c.queue, c.jobs - 1}
		} else {
			delete(qs.byKey, key)
		}
	}
}

// Warnings tells whether clients have lately given up in the queue of a key.
func (c *Coordinator) Warnings(node string) []string {
	c.queues.mu.Lock()
	defer c.queues.mu.Unlock()
	if time.Since(c.queues.lostAt) > time.Minute {
		return nil
	}
	return []string{"clients of " + node + " have given up waiting for a busy key in the last minute: send fewer scripts and transactions for one key"}
}

// await returns the batch that the job's goroutine must run, or nil.
func (qs *queues) await(q *queue, j *job) []*job {
	select {
	case jobs := <-j.turn:
		return jobs
	case <-j.ctx.Done():
	}
	qs.mu.Lock()
	if q.remove(j) {
		if j.result.Err == errLate && j.ctx.Err() == context.DeadlineExceeded {
			j.result.Err = errQueued
		}
		j.turn <- nil
	}
	qs.mu.Unlock()
	return <-j.turn
}

// advance wakes the jobs of a batch, or puts them back at the front. With release, the
// next batch may start.
func (qs *queues) advance(q *queue, jobs []*job, release bool) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	var again []*job
	for _, j := range jobs {
		if j.state == pending && j.ctx.Err() == nil {
			again = append(again, j)
		} else {
			if j.result.Err == nil {
				q.servedAt = time.Now()
			}
			j.turn <- nil
		}
	}
	// A batch of costly jobs has time for few. If it took many more, those would wait out their clients in strict order.
	if len(again) > 0 || len(jobs) == q.most {
		q.most = min(max(2*(len(jobs)-len(again)), 2), batchJobs)
	}
	q.again = append(again, q.again...)
	q.running = q.running && !release
	q.start()
}

func (q *queue) start() {
	if q.running || q.len() == 0 {
		return
	}
	jobs := make([]*job, 0, min(q.len(), q.most))
	for size := 0; len(jobs) < cap(jobs) && size < batchKeyBytes; {
		j := q.pop()
		jobs = append(jobs, j)
		for _, key := range j.keys {
			size += len(key.Name) + keyOverhead
		}
	}
	q.running = true
	jobs[0].turn <- jobs
}

func (q *queue) len() int { return len(q.again) + q.waiting.Len() }

func (q *queue) pop() *job {
	if len(q.again) == 0 {
		return q.waiting.Pop()
	}
	j := q.again[0]
	q.again = slices.Delete(q.again, 0, 1)
	return j
}

// remove says whether a job was still waiting.
func (q *queue) remove(j *job) bool {
	at := slices.Index(q.again, j)
	if at < 0 {
		return q.waiting.Remove(j.place)
	}
	q.again = slices.Delete(q.again, at, at+1)
	return true
}
