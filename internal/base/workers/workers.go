// Package workers runs jobs side by side in goroutines that are used again. A new goroutine
// has to grow its stack, and for a job that is short and deep that is up to a tenth of its cost.
//
// Invariant: no job waits for another. Whoever hands them over bounds their number.
package workers

import "sync/atomic"

// MaxIdle is how many goroutines of a Pool wait for another job.
const MaxIdle = 32

// Pool runs jobs of one kind. It is safe for concurrent use.
type Pool[T any] struct {
	run   func(T)
	start func(func())
	done  <-chan struct{}
	jobs  chan T // taken by those who wait
	idle  atomic.Int32
}

// New returns a Pool that calls run for each job. start begins a goroutine, as sync.WaitGroup.Go
// does. Once done is closed each goroutine ends with its job.
func New[T any](run func(T), start func(func()), done <-chan struct{}) *Pool[T] {
	return &Pool[T]{run: run, start: start, done: done, jobs: make(chan T)}
}

// Go has a job run, and does not wait for it.
func (p *Pool[T]) Go(job T) {
	select {
	case p.jobs <- job:
	default:
		p.start(func() { p.work(job) })
	}
}

func (p *Pool[T]) work(job T) {
	for ok := true; ok; job, ok = p.next() {
		p.run(job)
	}
}

// next waits for a job, unless enough others do.
func (p *Pool[T]) next() (job T, ok bool) {
	defer p.idle.Add(-1)
	if p.idle.Add(1) > MaxIdle {
		return job, false
	}
	select {
	case job = <-p.jobs:
		return job, true
	case <-p.done:
		return job, false
	}
}
