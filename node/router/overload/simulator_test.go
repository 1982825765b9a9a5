package overload

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/node/router/overload/limit"
)

const timeout = 5 * time.Second

// TestScenarios runs the gates of a node between simulated clients and groups. testdata/README.md has the directives.
func TestScenarios(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.txt")
	if len(files) == 0 {
		t.Fatal("no scenarios")
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				defer w.close()
				for line := range strings.Lines(string(text)) {
					if words := strings.Fields(line); len(words) > 0 && !strings.HasPrefix(line, "#") {
						w.do(directive{t, words})
					}
				}
			})
		})
	}
}

// directive is a line of a scenario.
type directive struct {
	t     *testing.T
	words []string
}

func (d directive) option(name string) (string, bool) {
	for _, word := range d.words {
		if value, ok := strings.CutPrefix(word, name+"="); ok {
			return value, true
		}
	}
	return "", false
}

func (d directive) number(name string, otherwise int) int {
	value, ok := d.option(name)
	if !ok {
		return otherwise
	}
	n, err := strconv.Atoi(value)
	if err != nil {
		d.t.Fatal(err)
	}
	return n
}

func (d directive) ms(name string) time.Duration {
	return time.Duration(d.number(name, 0)) * time.Millisecond
}

func (d directive) groups() (groups []shard.GID) {
	for i := range d.number("groups", 1) {
		groups = append(groups, shard.GID(d.number("group", 1)+i))
	}
	return groups
}

// resource serves some at a time, in order of arrival.
type resource chan struct{}

func (r resource) use(ctx context.Context, length time.Duration) {
	if length > 0 {
		r <- struct{}{}
		wake.Sleep(ctx, length)
		<-r
	}
}

// group works for one message at a time, and then answers after its latency.
type group struct {
	work resource

	mu           sync.Mutex
	latency      time.Duration
	stalledUntil time.Time
}

func (g *group) answer(ctx context.Context, cost time.Duration) {
	g.work.use(ctx, cost)
	g.mu.Lock()
	delay := max(g.latency, time.Until(g.stalledUntil))
	g.mu.Unlock()
	if delay > 0 {
		wake.Sleep(ctx, delay)
	}
}

type world struct {
	t         *testing.T
	ctx       context.Context
	cancel    context.CancelFunc
	running   sync.WaitGroup
	gates     *Controller
	processor resource
	memory    resource
	flight    resource // of a send queue
	groups    [10]group
	crowds    map[string]*crowd
	measured  time.Duration
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, gates: New(timeout), processor: make(resource, 1), memory: make(resource, 10), flight: make(resource, 1), crowds: map[string]*crowd{}}
	w.ctx, w.cancel = context.WithCancel(t.Context())
	w.gates.yield = func() {
		if len(w.processor) > 0 {
			w.processor.use(w.ctx, time.Microsecond)
		}
	}
	for i := range w.groups {
		w.groups[i].work = make(resource, 1)
	}
	return w
}

func (w *world) close() {
	w.cancel()
	w.running.Wait()
}

func (w *world) do(d directive) {
	switch d.words[0] {
	case "slow", "stall":
		for _, gid := range d.groups() {
			g := &w.groups[gid]
			g.mu.Lock()
			if d.words[0] == "slow" {
				g.latency = d.ms("ms")
			} else {
				g.stalledUntil = time.Now().Add(d.ms("ms"))
			}
			g.mu.Unlock()
		}
	case "start":
		w.crowds[d.words[1]] = w.start(d)
	case "stop":
		w.crowds[d.words[1]].stop()
	case "run":
		for _, c := range w.crowds {
			c.note(func(f *figures) { *f = figures{} })
		}
		w.measured = d.ms("ms")
		<-time.After(w.measured)
	case "expect":
		w.crowds[d.words[1]].note(func(f *figures) { f.check(d, w.measured) })
	case "warns":
		got, want := strings.Join(w.gates.Warnings("a"), "; "), strings.Join(d.words[1:], " ")
		if !strings.Contains(got, want) || want == "" && got != "" {
			w.t.Errorf("WARNING: got %q, want %q", got, want)
		}
	case "at-rest":
		w.gates.gates.Range(func(_, g any) bool {
			w.checkRest(g.(*gate))
			return true
		})
	default:
		w.t.Fatalf("unknown directive %s", d.words[0])
	}
}

func (w *world) checkRest(g *gate) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.underWay() != 0 || g.queued.Load() != 0 || g.limit.Load() != limit.Min || g.tuner != (tuner{state: limit.Initial(limit.Duration(timeout))}) {
		w.t.Errorf("REST: %d of %d are under way; %+v", g.underWay(), g.limit.Load(), g.tuner)
	}
}

// figures are what a crowd has seen during the last run.
type figures struct {
	done, refused int
	wait          time.Duration // the longest at the gates
	slowest       time.Duration // behind them
}

func (f figures) check(d directive, length time.Duration) {
	name, rate := d.words[1], float64(f.done)/length.Seconds()
	d.t.Logf("%s: %.1f a second; %+v", name, rate, f)
	if rate < float64(d.number("rate", 0)) || f.done < d.number("done", 0) {
		d.t.Errorf("RATE: %s has done %d, or %.1f a second", name, f.done, rate)
	}
	if f.refused > d.number("refused", f.refused) || f.refused < d.number("least-refused", 0) {
		d.t.Errorf("REFUSED: %s, %d times", name, f.refused)
	}
	if _, ok := d.option("wait"); ok && f.wait > d.ms("wait") {
		d.t.Errorf("WAIT: %s has waited %v at the gates", name, f.wait)
	}
	if _, ok := d.option("slowest"); ok && f.slowest > d.ms("slowest") {
		d.t.Errorf("SLOW: %s has taken %v behind the gates", name, f.slowest)
	}
}

// crowd is clients that each repeat a request, also at once after a refusal.
type crowd struct {
	w         *world
	stop      func()
	groups    []shard.GID
	class     Class
	kind      Kind
	weight    int
	parts     int           // the requests of a pipeline
	passes    int           // of a message through the run queue
	patience  time.Duration // of its clients, or 0
	oneFlight bool

	// The steps of an admitted request take so long, in this order.
	lock, memory, processor, cost time.Duration

	mu      sync.Mutex
	figures figures
}

func (w *world) start(d directive) *crowd {
	class, _ := d.option("class")
	kind, _ := d.option("kind")
	c := &crowd{
		w: w, groups: d.groups(), weight: d.number("weight", 100), parts: d.number("parts", 1), passes: d.number("passes", 0), patience: d.ms("timeout"), oneFlight: d.number("flights", 0) == 1,
		class: map[string]Class{"": Writes, "reads": Reads, "cache": WritesToCache(0)}[class],
		kind:  map[string]Kind{"large": LargeWrite, "forwarded": Forwarded}[kind],
		lock:  d.ms("lock"), memory: d.ms("memory"), processor: d.ms("processor"), cost: d.ms("cost"),
	}
	ctx, stop := context.WithCancel(w.ctx)
	c.stop = stop
	pause := max(d.ms("pause"), time.Microsecond)
	for range d.number("clients", 1) {
		w.running.Go(func() {
			for again := true; again; again = wake.Sleep(ctx, pause) {
				c.pipeline()
			}
		})
	}
	synctest.Wait()
	return c
}

func (c *crowd) note(change func(*figures)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.figures)
}

func (c *crowd) pipeline() {
	ctx, hangUp := context.WithCancel(c.w.ctx)
	defer hangUp()
	if c.patience > 0 {
		defer time.AfterFunc(c.patience, hangUp).Stop()
	}
	for part := range c.parts {
		if !c.request(ctx, part > 0) {
			return
		}
	}
	c.note(func(f *figures) { f.done++ })
}

// request says whether it was answered.
func (c *crowd) request(ctx context.Context, begun bool) bool {
	w := c.w
	ticket := Ticket{Kind: c.kind, Begun: begun}
	for _, gid := range c.groups {
		ticket.Add(gid, c.class, c.weight)
	}
	ticket.SetCaller(ctx)
	defer ticket.Leave()

	arrived := time.Now()
	_, ok := w.gates.Enter(ctx, &ticket)
	admitted := time.Now()
	c.note(func(f *figures) {
		f.wait = max(f.wait, admitted.Sub(arrived))
		if !ok && ctx.Err() == nil {
			f.refused++
		}
	})
	if !ok || c.lock > 0 && !wake.Sleep(ctx, c.lock) {
		return false
	}
	if c.memory > 0 {
		end := ticket.BeginWait()
		w.memory <- struct{}{}
		end()
		wake.Sleep(w.ctx, c.memory)
		<-w.memory
	}

	answered := make(chan struct{})
	w.running.Go(func() { // A hang-up does not call a message back.
		c.send()
		close(answered)
	})
	select {
	case <-answered:
		c.note(func(f *figures) { f.slowest = max(f.slowest, time.Since(admitted)) })
		return true
	case <-ctx.Done():
		return false
	}
}

// send has each group answer a message.
func (c *crowd) send() {
	w, queuedAt := c.w, time.Now()
	w.processor.use(w.ctx, c.processor) // A message is seen only once it leaves.
	if c.oneFlight {
		w.flight <- struct{}{}
		defer func() { <-w.flight }()
	}
	var messages sync.WaitGroup
	for _, gid := range c.groups {
		messages.Go(func() {
			timing := w.gates.Time(gid, c.class, queuedAt)
			for range c.passes {
				w.gates.yield()
			}
			w.groups[gid].answer(w.ctx, c.cost)
			timing.End(true)
		})
	}
	messages.Wait()
}
