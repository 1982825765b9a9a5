//go:build apps

package apps

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
)

// queue says how to run a job queue. Its client takes the argument "scenario", or
// "produce" to enqueue a job for each line of its input.
type queue struct {
	name           string
	worker, client string   // command lines
	pops           []string // the commands that take a job
}

// unstable begins the command line of a program from Debian unstable.
const unstable = "sh unstable.sh "

var (
	sidekiq = queue{"Sidekiq", "sidekiq -r ./sidekiq_app.rb", "ruby sidekiq_app.rb", []string{"BRPOP"}}
	celery  = queue{"Celery", "celery -A celery_app worker", "python celery_client.py", []string{"BRPOP"}}
	bullMQ  = queue{"BullMQ", "node bullmq_worker.js", "node bullmq_client.js", []string{"EVAL", "EVALSHA"}}
	rq      = queue{name: "RQ", worker: "python rq_app.py work", client: "python rq_app.py"}
	queues  = []queue{sidekiq, celery, bullMQ}

	sidekiq8 = queue{name: "Sidekiq 8", worker: unstable + sidekiq.worker, client: unstable + sidekiq.client}
	laravel  = queue{name: "Laravel", worker: unstable + "php laravel_app.php work", client: unstable + "php laravel_app.php"}
	phpredis = queue{name: "phpredis", worker: unstable + "php phpredis_app.php work", client: unstable + "php phpredis_app.php"}
)

// scenario runs the queue's scenario beside a worker, which must then shut down cleanly.
func (q queue) scenario(t *testing.T, first, second string) {
	jobs := newLedger()
	worker := start(t, second, jobs, strings.Fields(q.worker)...)
	jobs.await(t, "the worker starts", func(n totals) bool { return n.ready == 1 })
	start(t, first, nil, strings.Fields(q.client+" scenario")...).wait(t)
	must(t, worker.cmd.Process.Signal(syscall.SIGTERM))
	worker.wait(t)
}

// deployment is the running workers and producers of a queue.
type deployment struct {
	jobs      *ledger
	producers []*program
	submitted int
}

// deploy starts count workers and count producers, and waits until they are ready.
func (q queue) deploy(t testing.TB, count int, workerAddr, producerAddr string) *deployment {
	d := &deployment{jobs: newLedger()}
	for range count {
		start(t, workerAddr, d.jobs, strings.Fields(q.worker)...)
		d.producers = append(d.producers, start(t, producerAddr, d.jobs, strings.Fields(q.client+" produce")...))
	}
	d.jobs.await(t, "the programs start", func(n totals) bool { return n.ready == 2*count })
	return d
}

// submit gives the next job to the next producer.
func (d *deployment) submit(t testing.TB) {
	d.submitted++
	if _, err := fmt.Fprintln(d.producers[d.submitted%len(d.producers)].input, d.submitted); err != nil {
		t.Errorf("job %d: %v", d.submitted, err)
	}
}
