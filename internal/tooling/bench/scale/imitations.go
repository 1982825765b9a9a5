package main

import (
	"crypto/rand"
	"fmt"
	"strings"
	"time"
)

var (
	sidekiq = imitation{"queue:", sidekiqEnqueue, sidekiqWork}
	celery  = imitation{"", celeryEnqueue, celeryWork}
	rq      = imitation{"rq:queue:", rqEnqueue, rqWork}
	laravel = imitation{"app_database_queues:", laravelEnqueue, laravelWork}
)

func unixTime(ahead time.Duration) string { return fmt.Sprint(time.Now().Add(ahead).Unix()) }

func sidekiqEnqueue(send sender, list, name string) error {
	_, err := send([]string{"SADD", "queues", name}, []string{"LPUSH", list, payload})
	return err
}

func sidekiqWork(send sender, list, _ string) (bool, error) {
	job, err := send([]string{"BRPOP", list, "2"})
	return job != nil, err
}

func celeryEnqueue(send sender, list, _ string) error {
	_, err := send([]string{"LPUSH", list, payload})
	return err
}

// celeryWork notes the job as unacknowledged, acknowledges it, and stores its result.
func celeryWork(send sender, list, _ string) (bool, error) {
	priority := list + "\x06\x16"
	job, err := send([]string{"BRPOP", list, priority + "3", priority + "6", priority + "9", "1"})
	if job == nil {
		return false, err
	}
	id := rand.Text()
	meta := "celery-task-meta-" + id
	return true, send.each([]request{
		{{"ZADD", "unacked_index", unixTime(0), id}, {"HSET", "unacked", id, payload}},
		{{"ZREM", "unacked_index", id}, {"HDEL", "unacked", id}},
		{{"GET", meta}},
		{{"SETEX", meta, "86400", payload}, {"PUBLISH", meta, payload}},
	})
}

func rqEnqueue(send sender, list, name string) error {
	id := rand.Text()
	_, err := send(request{
		{"SADD", "rq:queues", list},
		{"HSET", "rq:job:" + id, "status", "queued"},
		{"HSET", "rq:job:" + id, "data", payload, "origin", name, "enqueued_at", unixTime(0)},
		{"RPUSH", list, id},
	}...)
	return err
}

// rqWork marks the job as started, and finishes it under a watch on the jobs that depend on it.
func rqWork(send sender, list, name string) (bool, error) {
	popped, err := send([]string{"BLPOP", list, "1"})
	if popped == nil {
		return false, err
	}
	id := popped.([]any)[1].(string)
	job := "rq:job:" + id
	worker := "rq:worker:" + name
	started := strings.Replace(list, "queue", "wip", 1)
	finished := strings.Replace(list, "queue", "finished", 1)
	return true, send.each([]request{
		{{"HGETALL", job}},
		{
			{"HSET", worker, "state", "busy", "current_job", id},
			{"EXPIRE", worker, "3600"},
			{"ZADD", started, unixTime(time.Hour), id},
			{"HSET", job, "status", "started", "started_at", unixTime(0)},
		},
		{{"WATCH", job + ":dependents"}},
		{{"SMEMBERS", job + ":dependents"}},
		{
			{"HDEL", worker, "current_job"},
			{"HINCRBY", worker, "successful_job_count", "1"},
			{"HSET", job, "status", "finished", "ended_at", unixTime(0)},
			{"EXPIRE", job, "3600"},
			{"ZADD", finished, unixTime(time.Hour), id},
			{"ZREM", started, id},
		},
	})
}

const (
	laravelPush = `redis.call('rpush', KEYS[1], ARGV[1])
return redis.call('rpush', KEYS[2], 1)`

	laravelRequeue = `local due = redis.call('zrangebyscore', KEYS[1], '-inf', ARGV[1], 'limit', 0, 100)
for _, job in ipairs(due) do
  redis.call('zrem', KEYS[1], job)
  redis.call('rpush', KEYS[2], job)
  redis.call('rpush', KEYS[3], 1)
end
return #due`

	laravelReserve = `local job = redis.call('lpop', KEYS[1])
if job then
  redis.call('zadd', KEYS[2], ARGV[1], job)
  redis.call('lpop', KEYS[3])
end
return job`
)

func laravelEnqueue(send sender, list, _ string) error {
	_, err := send([]string{"EVAL", laravelPush, "2", list, list + ":notify", rand.Text() + payload})
	return err
}

// laravelWork looks for jobs that are due, reserves the next job or waits for one, and deletes it.
func laravelWork(send sender, list, _ string) (bool, error) {
	notify := list + ":notify"
	reserved := list + ":reserved"
	err := send.each([]request{
		{{"EVAL", laravelRequeue, "3", list + ":delayed", list, notify, unixTime(0)}},
		{{"EVAL", laravelRequeue, "3", reserved, list, notify, unixTime(0)}},
	})
	if err != nil {
		return false, err
	}
	reserve := []string{"EVAL", laravelReserve, "3", list, reserved, notify, unixTime(time.Hour)}
	job, err := send(reserve)
	if job == nil && err == nil {
		if woken, err := send([]string{"BLPOP", notify, "2"}); woken == nil {
			return false, err
		}
		job, err = send(reserve)
	}
	if job == nil {
		return false, err
	}
	_, err = send([]string{"ZREM", reserved, job.(string)})
	return true, err
}
