package main

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"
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

// sender sends one command, or several as a transaction.
type sender func(commands ...[]string) (reply any, err error)

func (t *traffic) sender(r route) sender {
	return func(commands ...[]string) (any, error) {
		to := r(commands[0][1])
		if len(commands) > 1 {
			commands = slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})
		}
		return t.pool.send(to, commands...)
	}
}

// imitation sends the commands that a job queue's library sends for a job.
type imitation struct {
	prefix  string // of a queue's list
	enqueue func(send sender, list, name string) error
	work    func(send sender, list string) (popped bool, err error)
}

var (
	sidekiq = imitation{"queue:", sidekiqEnqueue, sidekiqWork}
	celery  = imitation{"", celeryEnqueue, celeryWork}
)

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
	for _, r := range q.producers {
		t.repeat(func() error {
			select {
			case unfinished <- struct{}{}:
			case <-t.ctx.Done():
				return nil
			}
			err := m.enqueue(t.sender(r), list, q.name)
			if err != nil {
				finish()
			}
			return err
		})
	}
	for _, r := range q.workers {
		t.repeat(func() error {
			popped, err := m.work(t.sender(r), list)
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

func sidekiqEnqueue(send sender, list, name string) error {
	_, err := send([]string{"SADD", "queues", name}, []string{"LPUSH", list, payload})
	return err
}

func sidekiqWork(send sender, list string) (bool, error) {
	job, err := send([]string{"BRPOP", list, "2"})
	return job != nil, err
}

func celeryEnqueue(send sender, list, _ string) error {
	_, err := send([]string{"LPUSH", list, payload})
	return err
}

// celeryWork notes the job as unacknowledged, acknowledges it, and stores its result.
func celeryWork(send sender, list string) (bool, error) {
	priority := list + "\x06\x16"
	job, err := send([]string{"BRPOP", list, priority + "3", priority + "6", priority + "9", "1"})
	if job == nil {
		return false, err
	}
	id := rand.Text()
	now := fmt.Sprint(time.Now().Unix())
	meta := "celery-task-meta-" + id
	for _, step := range [][][]string{
		{{"ZADD", "unacked_index", now, id}, {"HSET", "unacked", id, payload}},
		{{"ZREM", "unacked_index", id}, {"HDEL", "unacked", id}},
		{{"GET", meta}},
		{{"SETEX", meta, "86400", payload}, {"PUBLISH", meta, payload}},
	} {
		_, failure := send(step...)
		err = errors.Join(err, failure)
	}
	return true, err
}
