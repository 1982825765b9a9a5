package main

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"sync/atomic"
)

// backlog is how many jobs of a queue may be unfinished, so that producers cannot outrun workers.
const backlog = 16

// queue is a job queue and its clients.
type queue struct {
	name               string
	producers, workers []route
}

// queuesOf divides the clients among the queues. The first queue has Sidekiq's default name.
// The others have scrambled names, since numbered ones have related slots.
func queuesOf(clients []route, workers int) (queues []queue) {
	for own := range slices.Chunk(clients, 2*workers) {
		name := "default"
		if len(queues) > 0 {
			digest := sha256.Sum256(fmt.Append(nil, len(queues)))
			name = fmt.Sprintf("jobs-%x", digest[:4])
		}
		queues = append(queues, queue{name, own[:workers], own[workers:]})
	}
	return queues
}

// jobsPerQueue divides the operations among the queues, rounding up.
func (t *traffic) jobsPerQueue() int64 { return (t.operations-1)/int64(t.queues) + 1 }

// imitation sends the commands that a job queue's library sends for a job.
type imitation struct {
	prefix  string // of a queue's list
	enqueue func(send sender, list, name string) error
	work    func(send sender, list, worker string) (popped bool, err error)
}

func (m imitation) start(t *traffic, clients []route) error {
	for _, q := range queuesOf(clients, t.workers) {
		if err := m.startQueue(t, q); err != nil {
			return err
		}
	}
	return nil
}

func (m imitation) startQueue(t *traffic, q queue) error {
	list := m.prefix + q.name
	if _, err := t.sender(q.producers[0])([]string{"DEL", list}); err != nil {
		return fmt.Errorf("delete the jobs of earlier cells: %w", err)
	}
	unfinished := make(chan struct{}, backlog)
	finish := func() {
		select {
		case <-unfinished:
		default: // A job whose push failed may still have been stored.
		}
	}
	var begun atomic.Int64
	for _, r := range q.producers {
		send := t.sender(r)
		t.repeat(func() error {
			if begun.Add(1) > t.jobsPerQueue() {
				return errFinished
			}
			select {
			case unfinished <- struct{}{}:
			case <-t.ctx.Done():
				return nil
			}
			err := m.enqueue(send, list, q.name)
			if err != nil {
				finish()
			}
			return err
		})
	}
	for i, r := range q.workers {
		send := t.sender(r)
		worker := fmt.Sprint(q.name, "-", i)
		t.repeat(func() error {
			popped, err := m.work(send, list, worker)
			if popped || err != nil { // A pop that failed may have taken a job.
				finish()
			}
			if popped && err == nil {
				t.done.Add(1)
			}
			return err
		})
	}
	return nil
}
