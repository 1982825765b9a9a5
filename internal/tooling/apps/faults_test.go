//go:build apps

package apps

import (
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

const (
	totalJobs = 5000
	jobGap    = 5 * time.Millisecond // spreads a batch of jobs over the length of a fault
)

// TestJobsSurviveFaults connects the programs to a gateway, so that every leader can be killed.
func TestJobsSurviveFaults(t *testing.T) {
	for _, q := range queues {
		t.Run(q.name, func(t *testing.T) {
			c := startCluster(t, harness.Spec{Name: "gateway"})
			gateway := c.Node("gateway")
			workers := startProxy(t, gateway.Client)
			defer func() { t.Logf("failed commands of the workers: %v", workers.failures()) }()
			d := q.deploy(t, 2, workers.addr, gateway.Client)
			steps := faults(t, c, gateway)
			for i, fault := range steps {
				d.submitDuring(t, totalJobs*(i+1)/len(steps), fault)
			}
			checkJobs(t, q, d, workers)
			admin(t, gateway, "verify")
		})
	}
}

// faults kills each replica's node and has each group leave, so that every key of a
// queue loses its leader and moves. A group leaves while a node is down.
func faults(t *testing.T, c *harness.Cluster, gateway *harness.Node) (steps []func()) {
	for i, gid := range groups {
		steps = append(steps,
			func() { must(t, c.Nodes[i].Kill()) },
			func() { admin(t, gateway, "group", "leave", strconv.Itoa(gid), "--wait") },
			func() {
				must(t, c.Nodes[i].Start())
				admin(t, gateway, "group", "join", strconv.Itoa(gid), "--wait")
				awaitHealthy(t, c)
			})
	}
	return steps
}

// submitDuring submits the jobs up to number last, and injects the fault once they are running.
func (d *deployment) submitDuring(t *testing.T, last int, fault func()) {
	before := d.jobs.await(t, "earlier jobs are enqueued", d.allAnswered)
	var feeder sync.WaitGroup
	defer feeder.Wait()
	feeder.Go(func() {
		for tick := time.Tick(jobGap); d.submitted < last && !t.Failed(); <-tick {
			d.submit(t)
		}
	})
	d.jobs.await(t, "jobs run", func(n totals) bool { return n.ran >= before.ran+20 })
	fault()
}

func (d *deployment) allAnswered(n totals) bool { return n.queued+n.failed == d.submitted }

// checkJobs allows one missing job for each pop with an unknown outcome, and one repeated
// job for each command of a worker that the cluster failed.
func checkJobs(t *testing.T, q queue, d *deployment, workers *proxy) {
	var unknownPops, failed int
	n := d.jobs.await(t, "every acknowledged job runs", func(n totals) bool {
		unknownPops, failed = q.classify(workers.failures())
		return d.allAnswered(n) && n.missing <= unknownPops
	})
	t.Logf("%+v; %d pops with an unknown outcome", n, unknownPops)
	if n.repeated > failed {
		t.Errorf("%d jobs ran again, but only %d commands failed", n.repeated, failed)
	}
	if n.queued < totalJobs*99/100 {
		t.Errorf("only %d of %d jobs were acknowledged", n.queued, totalJobs)
	}
}

func (q queue) classify(failures map[failure]int) (unknownPops, failed int) {
	for f, count := range failures {
		unknown := f.code == "TIMEOUT" || f.code == lostConnection
		if unknown && slices.Contains(q.pops, f.command) {
			unknownPops += count
		}
		if unknown || f.code == "TRYAGAIN" || f.code == "CLUSTERDOWN" {
			failed += count
		}
	}
	return unknownPops, failed
}
