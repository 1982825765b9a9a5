package main

import (
	"bufio"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// bullMQStart bounds the time to connect, load the scripts and run a job of each queue.
const bullMQStart = time.Minute

//go:embed bullmq.js
var bullMQProgram string

// bullQueue is a queue as bullmq.js reads it.
type bullQueue struct {
	Name      string     `json:"name"`
	Backlog   int        `json:"backlog"`
	Jobs      int64      `json:"jobs"`
	Producers []endpoint `json:"producers"`
	Workers   []endpoint `json:"workers"`
}

func findBullMQ(apps string) error {
	if _, err := os.Stat(filepath.Join(apps, "node_modules", "bullmq")); err != nil {
		return fmt.Errorf("run make apps, give -apps, or leave bullmq out of -workloads: %w", err)
	}
	return nil
}

// startBullMQ returns once every queue has run a job.
func startBullMQ(t *traffic, clients []route) error {
	queues, err := json.Marshal(bullQueues(t, clients))
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(t.ctx, "node", "--input-type=module", "--eval", bullMQProgram, string(queues))
	cmd.Dir = t.apps
	cmd.Stderr = os.Stderr
	// The program ends with its input, so it cannot outlive this process.
	if _, err := cmd.StdinPipe(); err != nil {
		return err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	ready := make(chan struct{})
	exited := make(chan error, 1)
	t.running.Go(func() {
		t.countReports(output, ready)
		err := fmt.Errorf("BullMQ has ended: %v", cmd.Wait())
		t.fail(err)
		exited <- err
	})
	select {
	case <-ready:
		return nil
	case err := <-exited:
		return err
	case <-time.After(bullMQStart):
		return fmt.Errorf("a BullMQ queue has run no job in %v", bullMQStart)
	}
}

func bullQueues(t *traffic, clients []route) (queues []bullQueue) {
	for _, q := range queuesOf(clients, t.workers) {
		b := bullQueue{Name: q.name, Backlog: backlog, Jobs: t.jobsPerQueue()}
		if t.kind == aware {
			b.Name = "{" + q.name + "}" // BullMQ needs a hash tag with cluster-aware clients.
		}
		for i := range q.workers {
			b.Producers = append(b.Producers, q.producers[i](b.Name))
			b.Workers = append(b.Workers, q.workers[i](b.Name))
		}
		queues = append(queues, b)
	}
	return queues
}

func (t *traffic) countReports(output io.Reader, ready chan<- struct{}) {
	for lines := bufio.NewScanner(output); lines.Scan(); {
		switch line := lines.Text(); line {
		case "ready":
			close(ready)
		case "done":
			t.done.Add(1)
		default:
			t.fail(errors.New(line))
		}
	}
}
