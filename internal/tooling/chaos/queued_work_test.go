//go:build chaos

package chaos

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/harness"
)

const (
	calmClients = 100
	busyClients = 7000 // at most; the requests grow until so many suffice
	// Each hang-up costs a new connection, which is as much as a small request. So such clients are fewer, and their requests larger.
	impatientClients = 1500
	// The requests of all clients wait in this host's sockets. With much more, Linux drops their packets (tcp_mem).
	maxQueuedBytes = 1280 << 20
	// newKey in a request stands for digits that differ each time it is sent.
	newKey = "############"
)

// queuedWork is one kind of request.
type queuedWork struct {
	name      string
	across    bool          // its keys are in five groups, and not in one
	gateway   bool          // its clients use a node without replicas
	moves     bool          // its shards move to another group under the load
	tls       bool          // each new connection has a handshake
	fourHosts bool          // they share the groups, and the clients use them all
	timeout   time.Duration // after which its clients hang up and connect again, or 0
	size      int           // its keys or KiB, at least
	send      func(size int, key func() string) [][]string
}

func queuedWorks() (works []queuedWork) {
	sets := func(n int, key func() string) (commands [][]string) {
		for range n {
			commands = append(commands, []string{"SET", key(), "value"})
		}
		return commands
	}
	withKeys := func(command []string, n int, key func() string, values ...string) [][]string {
		for range n {
			command = append(append(command, key()), values...)
		}
		return [][]string{command}
	}
	const script = "for _, key in ipairs(KEYS) do redis.call('SET', key, 'value') end"
	kinds := []queuedWork{
		// Only large values make enough work. New keys would soon have the disk's compaction set the pace.
		{name: "SET", size: 64, send: func(n int, key func() string) [][]string {
			return times(1, "SET", strings.ReplaceAll(key(), newKey, ""), strings.Repeat("v", n<<10))
		}},
		{name: "pipeline", size: 100, send: sets},
		{name: "MSET", size: 100, send: func(n int, key func() string) [][]string { return withKeys([]string{"MSET"}, n, key, "value") }},
		{name: "MULTI", size: 50, send: func(n int, key func() string) [][]string { return multi(sets(n, key)...) }},
		{name: "script", size: 50, send: func(n int, key func() string) [][]string {
			return withKeys([]string{"EVAL", script, strconv.Itoa(n)}, n, key)
		}},
		{name: "MGET", size: 500, send: func(n int, key func() string) [][]string { return withKeys([]string{"MGET"}, n, key) }},
	}
	for _, kind := range kinds {
		works = append(works, kind.variant("one group", false, false), kind.variant("five groups", true, false))
		if kind.name == "MSET" || kind.name == "script" { // A gateway coordinates the first, and forwards the second.
			works = append(works, kind.variant("gateway", kind.name == "MSET", true))
		}
	}
	// Its keys span groups from the start. Otherwise the move itself would double the cost of each request.
	moving := kinds[1].variant("move", true, false)
	moving.moves = true
	secure := kinds[2].variant("TLS", false, false)
	secure.tls = true
	works = append(works, moving, secure)

	// These wait in the queue of their key, and not at a gate.
	const count = "for i = 1, ARGV[1] * 1000 do end return redis.call('INCR', KEYS[1])"
	hot := queuedWork{name: "hot key", size: 30, send: func(n int, _ func() string) [][]string {
		return times(1, "EVAL", count, "1", "{0}hot", strconv.Itoa(n))
	}}
	var impatient []queuedWork
	for _, w := range append(works, hot.variant("leader", false, false), hot.variant("gateway", false, true)) {
		w.name = "hang-ups/" + w.name
		w.timeout = 2 * time.Second
		impatient = append(impatient, w)
	}
	return append(works, impatient...)
}

func (w queuedWork) variant(name string, across, gateway bool) queuedWork {
	w.name += "/" + name
	w.across = across
	w.gateway = gateway
	return w
}

func (w queuedWork) longValues() bool {
	return strings.HasPrefix(strings.TrimPrefix(w.name, "hang-ups/"), "SET/")
}

// TestQueuedWork gives a node with six groups as many clients as it serves in 4 s.
// With -short it judges no ratio of speeds, which other work on the same cores would distort.
func TestQueuedWork(t *testing.T) {
	for _, w := range queuedWorks() {
		t.Run(w.name, func(t *testing.T) {
			r := w.measure(t, 4*time.Second)
			if timeouts, all := r.onset.timeouts+r.busy.timeouts, r.onset.answered+r.busy.answered; timeouts*1000 >= all {
				t.Errorf("%d of %d requests ended in -TIMEOUT", timeouts, all)
			}
			if r.bystander.done < r.bystander.answered || r.bystander.rate < 1 {
				t.Errorf("the client of another group got %d of %d requests done, %.1f a second", r.bystander.done, r.bystander.answered, r.bystander.rate)
			}
			if r.busy.done == 0 {
				t.Error("no request succeeded under the load")
			}
			if r.after.done == 0 || r.after.done < r.after.answered {
				t.Errorf("after the load, %d of %d requests succeed", r.after.done, r.after.answered)
			}
			if r.busy.hangUps > r.busy.done/2 && !strings.Contains(r.warnings, "given up waiting") {
				t.Errorf("status warns of %q", r.warnings)
			}
			if !testing.Short() {
				r.checkRates(t)
			}
		})
	}
}

func (r queuedWorkResult) checkRates(t *testing.T) {
	if r.busy.rate < 0.6*r.calmRate() {
		t.Errorf("the rate fell from %.0f to %.0f", r.calmRate(), r.busy.rate)
	}
	if r.after.rate < 0.6*r.later.rate || r.later.rate < r.calm.rate/3 {
		t.Errorf("the rate was %.0f before the load, %.0f after it, and later %.0f", r.calm.rate, r.after.rate, r.later.rate)
	}
}

// BenchmarkQueuedWork reports how much of the calm rate is left with 8 s of work queued.
func BenchmarkQueuedWork(b *testing.B) {
	works := queuedWorks()
	spread := works[slices.IndexFunc(works, func(w queuedWork) bool { return w.name == "MSET/five groups" })]
	spread.name = "MSET/four hosts"
	spread.fourHosts = true
	for _, w := range append(works, spread) {
		b.Run(w.name, func(b *testing.B) {
			r := w.measure(b, 8*time.Second)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(r.busy.rate/r.calmRate(), "rate/calm")
			b.ReportMetric(1000*float64(r.onset.timeouts+r.busy.timeouts)/float64(r.onset.answered+r.busy.answered), "timeouts/1000")
		})
	}
}

// period is what a crowd has achieved in some time.
type period struct {
	answered, done, timeouts int64
	hangUps                  int64
	rate, perCPUSecond       float64 // of the requests that were done
}

func (p period) String() string {
	return fmt.Sprintf("%.0f/s, %.0f/CPU-s, %d refused, %d -TIMEOUT, %d hang-ups", p.rate, p.perCPUSecond, p.answered-p.done-p.timeouts, p.timeouts, p.hangUps)
}

type queuedWorkResult struct {
	calm, onset, busy, bystander, after, later period
	warnings                                   string // of status, after the load
}

// calmRate is the mean of those before and after the load, since the store slows as it gains millions of keys.
func (r queuedWorkResult) calmRate() float64 { return (r.calm.rate + r.later.rate) / 2 }

func (w queuedWork) measure(t testing.TB, queued time.Duration) (r queuedWorkResult) {
	nodes, tags := w.startSixGroups(t)
	loaded := tags[1]
	if w.across {
		loaded = nil
		for i := range tags[1] {
			for gid := 1; gid <= 5; gid++ {
				loaded = append(loaded, tags[gid][i%len(tags[gid])])
			}
		}
	}
	request := func(client int) [][]string {
		i := client
		return w.send(w.size, func() string {
			i++
			return fmt.Sprintf("%s%s:%d", loaded[i%len(loaded)], newKey, i-client)
		})
	}
	load := &crowd{t: t, nodes: nodes, awaitsReplies: w.longValues(), timeout: w.timeout}
	for {
		hangUp := load.join(calmClients, request)
		load.watch(time.Second)
		r.calm = load.watch(3 * time.Second)
		excess := r.calm.rate * queued.Seconds() / busyClients
		if w.timeout > 0 {
			excess = r.calm.rate * queued.Seconds() / impatientClients
		}
		if excess <= 1 {
			defer hangUp()
			break
		}
		hangUp()
		w.size = int(float64(w.size)*excess*1.2) + 1
	}

	other := &crowd{t: t, nodes: nodes}
	defer other.join(1, func(int) [][]string { return [][]string{{"SET", tags[6][0], "value"}, {"GET", tags[6][0]}} })()
	clients := min(int(r.calm.rate*queued.Seconds()), maxQueuedBytes/len(newTemplate(request(0)).text))
	hangUp := load.join(clients-calmClients, request)
	var watching sync.WaitGroup
	watching.Go(func() { r.bystander = other.watch(4 * queued) })
	r.onset = load.watch(queued)
	if w.moves {
		watching.Go(func() { moveShards(t, nodes[0], loaded, 5) })
	}
	r.busy = load.watch(3 * queued)
	watching.Wait()

	hangUp()
	status, err := nodes[0].Status(t.Context())
	if err != nil {
		t.Error(err)
	}
	r.warnings = strings.Join(status.Warnings, "\n")
	load.watch(2 * time.Second)
	r.after = load.watch(5 * time.Second)
	r.later = load.watch(5 * time.Second)
	t.Logf("size %d; calm: %v; %d clients queue %.1f s: %v; bystander: %.1f/s; after: %v; later: %.0f/s",
		w.size, r.calm, clients, float64(clients)/r.calm.rate, r.busy, r.bystander.rate, r.after, r.later.rate)
	return r
}

const queuedShards = 96

// moveShards moves the shards of the first few tags.
func moveShards(t testing.TB, n *harness.Node, tags []string, to int) {
	for _, tag := range tags[:4] {
		id := strconv.Itoa(int(shard.Of([]byte(tag), queuedShards)))
		if _, stderr, status := n.CLI(time.Minute, "group", "move", id, strconv.Itoa(to), "--wait"); status != 0 {
			t.Errorf("the move of shard %s: %s", id, stderr)
		}
	}
}

// startSixGroups returns the nodes for clients, and hash tags of the shards of each group.
func (w queuedWork) startSixGroups(t testing.TB) ([]*harness.Node, map[int][]string) {
	const shards = queuedShards
	settings := harness.Settings{Name: "queued", Shards: shards, CtrlerReplicas: 1, GroupReplicas: 1, TLS: w.tls}
	specs := []harness.Spec{{Name: "a", Ctrler: true, Groups: []int{1, 2, 3, 4, 5, 6}}}
	if w.longValues() {
		specs[0].Env = []string{"GOMAXPROCS=1"} // so that its seconds of work fit maxQueuedBytes
	}
	if w.gateway {
		specs = append(specs, harness.Spec{Name: "b"})
	}
	if w.fourHosts {
		settings.GroupReplicas = 3
		specs = []harness.Spec{
			{Name: "a", Ctrler: true, Groups: []int{1, 2, 3, 5, 6}}, {Name: "b", Groups: []int{1, 2, 4, 5, 6}},
			{Name: "c", Groups: []int{1, 3, 4, 5}}, {Name: "d", Groups: []int{2, 3, 4, 6}},
		}
	}
	c, err := harness.New(t.TempDir(), settings, specs...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	n, tags := c.Nodes[len(specs)-1], map[int][]string{}
	err = harness.Await(formBound, func(ctx context.Context) error {
		var config struct{ Shards []int }
		if err := n.Get(ctx, "/v1/config", &config); err != nil || len(config.Shards) != shards {
			return fmt.Errorf("no config: %w", err)
		}
		clear(tags)
		for i := range 4 * shards {
			tag := fmt.Sprintf("{%d}", i)
			owner := config.Shards[shard.Of([]byte(tag), shards)]
			tags[owner] = append(tags[owner], tag)
		}
		if len(tags) < 6 {
			return fmt.Errorf("%d groups have shards", len(tags))
		}
		return n.Serving(ctx)
	})
	if err != nil {
		t.Fatal(err)
	}
	if w.fourHosts {
		return c.Nodes, tags
	}
	return []*harness.Node{n}, tags
}
