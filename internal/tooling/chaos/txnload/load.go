// Package txnload runs and checks the chaos workloads beyond single strings:
// transfers, write skew, multi-key histories, queues, pipelines and large writes. No key has a hash
// tag, so most operations span groups. Clients record each outcome, and only those of the workload "once" retry.
package txnload

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/harness"
)

const (
	clientsEach = 3 // of a workload
	maxFaults   = 20
	// minEffects is how many operations of a workload count as progress.
	minEffects = 10
)

// workload is operations on keys of their own, and their checker.
type workload struct {
	name       string
	setup      [][]string
	operations []operation // chosen uniformly; a name may repeat
	// finish checks the final state and returns every key that may exist.
	finish func(*client) (keys []string)
}

type operation struct {
	name string
	// run reports whether it had an effect: an empty pop or an aborted EXEC has none.
	run func(*client) bool
}

// Load is the running clients of all workloads.
type Load struct {
	targets   func() []load.Target
	bank      *bank
	large     *large
	workloads []workload
	cancel    context.CancelFunc
	clients   sync.WaitGroup

	mu       sync.Mutex
	progress Progress
	faults   []string
}

// Progress counts operations since the start.
type Progress struct {
	Answered, Failed int
	Repeated         int            // attempts with ONCE that failed
	Effects          map[string]int // by "workload" and by "workload/operation"
}

// Start creates the keys, whose names begin with prefix, and starts the clients.
// Illegal histories are drawn in dir. without names the workloads whose guarantee an old release lacks.
func Start(prefix string, seed uint64, dir string, targets func() []load.Target, without ...string) (*Load, error) {
	l := &Load{targets: targets, bank: newBank(prefix), large: newLarge(prefix), progress: Progress{Effects: map[string]int{}}}
	l.workloads = []workload{
		l.bank.workload(), skewWorkload(prefix), multiKeyWorkload(prefix, dir),
		listWorkload(prefix), moveWorkload(prefix), zsetWorkload(prefix), streamWorkload(prefix), pipelineWorkload(prefix),
		l.large.workload(), fieldsWorkload(prefix), burstWorkload(prefix), onceWorkload(prefix), orderWorkload(prefix),
	}
	l.workloads = slices.DeleteFunc(l.workloads, func(w workload) bool { return slices.Contains(without, w.name) })
	c := l.newClient(0, seed)
	defer c.conn.Close()
	for _, w := range l.workloads {
		for _, args := range w.setup {
			if _, out, err := c.conn.Retry(load.LastReadBound, args...); out != harness.OK {
				return nil, fmt.Errorf("set up %s: %w", w.name, err)
			}
		}
	}
	var ctx context.Context
	ctx, l.cancel = context.WithCancel(context.Background())
	for i := range len(l.workloads) * clientsEach {
		l.clients.Go(func() { l.newClient(i, seed).run(ctx, l.workloads[i/clientsEach]) })
	}
	return l, nil
}

func (l *Load) newClient(i int, seed uint64) *client {
	c := &client{load: l, id: i % clientsEach, node: i, random: rand.New(rand.NewPCG(seed, uint64(i)))}
	c.nextNode()
	return c
}

// Stop waits for the clients' last operations.
func (l *Load) Stop() {
	l.cancel()
	l.clients.Wait()
}

// Progress returns the counts so far.
func (l *Load) Progress() Progress {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.progress
	p.Effects = maps.Clone(p.Effects)
	return p
}

// Idle names the workloads without progress since an earlier count, and the operations
// that have never had an effect.
func (l *Load) Idle(since Progress) (names []string) {
	now := l.Progress()
	for _, w := range l.workloads {
		if now.Effects[w.name]-since.Effects[w.name] < minEffects {
			names = append(names, w.name)
		}
		for _, op := range w.operations {
			if name := w.name + "/" + op.name; now.Effects[name] == 0 {
				names = append(names, name)
			}
		}
	}
	return slices.Compact(names)
}

// Judge checks the final state after Stop. It returns the number of keys that exist,
// and the violations of the whole run.
func (l *Load) Judge() (keys int, faults []string) {
	for i, w := range l.workloads {
		c := l.newClient(i, 0)
		for part := range slices.Chunk(w.finish(c), 100) {
			n, _ := c.finalRead(command("EXISTS", part...)...).(int64)
			keys += int(n)
		}
		c.conn.Close()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return keys, l.faults
}

// report records a violation, unless err is nil.
func (l *Load) report(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil && len(l.faults) < maxFaults {
		l.faults = append(l.faults, err.Error())
	}
}

func (l *Load) countRepeat() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.progress.Repeated++
}

func (l *Load) count(w workload, op operation, effect, failed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if failed {
		l.progress.Failed++
		return
	}
	l.progress.Answered++
	if effect {
		l.progress.Effects[w.name]++
		l.progress.Effects[w.name+"/"+op.name]++
	}
}
