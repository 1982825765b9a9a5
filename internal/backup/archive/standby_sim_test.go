package archive

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/standby"
	"shardkv/internal/tooling/testsize"
)

// TestStandbySeeds runs Follow, Demote and Promote for two clusters in virtual time. Their requests
// fail halfway, come late or twice, and they are killed, also between any two writes to the destination.
// Writes to the destination stall, one site's clock is ahead, and a site returns without its follow or a group.
// A site may run two of Follow. Shards move and groups restart at both sites, and those of the standby lose entries.
// A seed does not fix the order of concurrent requests.
// internal/tooling/sim/patch_standby_test.go has the bugs that this must catch.
func TestStandbySeeds(t *testing.T) {
	want := []string{
		"switchovers", "forced promotions", "demotions given up", "kills", "stale terms", "recoveries within a run",
		"patches", "several points at once", "reloads", "damage", "differences", "final points without a catalog",
		"stalled writes", "promotions during a stall", "returns without follow", "restarts of the primary", "late confirmations",
	}
	reached := testsize.Reached{}
	missing := func(state string) bool { return reached[state] == 0 }
	seeds := testsize.SimSeeds(t, 3, 60)
	if testing.Short() {
		seeds.Least = 3 // the race detector takes many seconds for each
	}
	for seed := range seeds.Until(func() bool { return !slices.ContainsFunc(want, missing) }) {
		simulate(t, nil, func(r *rig) {
			w := &standbyWorld{t: r.t, Rand: rand.New(rand.NewPCG(seed, 3)), seed: seed, mem: r.mem, reached: reached}
			if seed%2 == 0 {
				w.locks = folder(r.t.TempDir())
			}
			w.run()
		})
		if t.Failed() {
			return
		}
	}
	t.Log(reached)
	if slices.ContainsFunc(want, missing) {
		t.Errorf("the worlds must reach %q", want)
	}
}

type cutContents struct {
	keys   map[kv.Key]exported
	events string
}

type standbyWorld struct {
	t     *testing.T
	seed  uint64
	mem   *memStorage
	locks folder          // if it is set, the destination is a folder, and this has its lock file
	ctx   context.Context // ends at the first verdict
	stop  context.CancelFunc

	mu sync.Mutex
	*rand.Rand
	reached          testsize.Reached
	primary, standby *simCluster
	faulty           bool
	forced           bool // two clusters may be open
	cuts             map[string]cutContents
	counters         map[string]int64 // as acknowledged
	late             []func()
	kills            map[string]context.CancelFunc // by actor
	held             *simCluster                   // its follow does not start
	stallsEnd        time.Time
	log              []string
}

func (w *standbyWorld) locked(fn func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fn()
}

func (w *standbyWorld) fail(oracle, format string, args ...any) {
	if w.ctx.Err() == nil {
		w.t.Errorf("seed %d: %s: %s\n%s", w.seed, oracle, fmt.Sprintf(format, args...), strings.Join(w.log[max(0, len(w.log)-25):], "\n"))
	}
	w.stop()
}

func (w *standbyWorld) intN(n int) (picked int) {
	w.locked(func() { picked = w.IntN(n) })
	return picked
}

func (w *standbyWorld) delay(ctx context.Context) error {
	wake.Sleep(ctx, time.Duration(1+w.intN(1<<(20+w.intN(9)))))
	return ctx.Err()
}

func TestStandbyTakesABacklogInFewRuns(t *testing.T) {
	points := testsize.Pick(3*smallRequests, maxRunPoints+100)
	simulate(t, nil, func(r *rig) {
		w := &standbyWorld{t: r.t, Rand: rand.New(rand.NewPCG(0, 3)), mem: r.mem, reached: testsize.Reached{}}
		w.begin()
		defer w.stop()
		w.demote(w.standby, false)
		r.Post = w.primary.post
		writer, err := OpenWriter(w.ctx, r.Options)
		must(r.t, err)
		defer writer.Close()
		r.Post = w.standby.post
		catchUp := func() {
			for current := false; !current; {
				current, err = (&standbyWatch{o: r.Options, silence: time.Hour}).step(w.ctx)
				must(r.t, err)
			}
		}
		for i := range 1 + points {
			w.locked(func() { w.primary.send(w.primary.batch(w.primary.config.Map().Of([]byte("n")), w.command("INCR n"))) })
			_, err := writer.Save(w.ctx, false)
			must(r.t, err)
			if i == 0 || i == points {
				catchUp()
			}
		}
		if runs := strings.Count(r.notes, "applied"); runs != 2+points/maxRunPoints || w.standby.states().Oldest().Number != int64(1+points) {
			r.t.Errorf("the standby is at %+v after\n%s", w.standby.states().Oldest(), r.notes)
		}
	})
}

func (w *standbyWorld) begin() {
	w.ctx, w.stop = context.WithCancel(w.t.Context())
	w.cuts = map[string]cutContents{}
	w.counters = map[string]int64{}
	w.kills = map[string]context.CancelFunc{}
	w.primary = newSimCluster(w, "east", 2)
	w.standby = newSimCluster(w, "west", 1+w.IntN(3))
}

func (w *standbyWorld) run() {
	w.begin()
	w.faulty = true
	[]*simCluster{w.primary, w.standby}[w.IntN(2)].ahead = 5 * time.Minute
	var actors sync.WaitGroup
	defer actors.Wait()
	defer w.stop()
	w.demote(w.standby, false)
	for _, c := range []*simCluster{w.primary, w.standby} {
		for _, name := range followNames[:1+w.intN(len(followNames))] {
			actors.Go(func() { w.keepFollowing(name, c) })
		}
	}
	actors.Go(func() {
		for wake.Sleep(w.ctx, time.Duration(1+w.intN(400))*time.Millisecond) {
			w.locked(w.disturb)
		}
	})
	w.await("STUCK", "the first point", func() bool { return w.standby.states().Whole() })
	events := []func(){
		w.switchOver, w.switchOver, w.switchOver, w.giveUpDemotion, w.fallBehind,
		w.loseThePrimary, w.loseAStalledPrimary, w.loseThePrimaryForAWhile, w.restartThePrimary, w.loseAPrimaryThatIsConfirmed,
	}
	for range 5 {
		wake.Sleep(w.ctx, time.Duration(w.intN(20))*time.Second)
		events[w.intN(len(events))]()
	}
	w.damage()
}

// process runs a command until it ends or is killed.
func (w *standbyWorld) process(name string, c *simCluster, command func(context.Context, Options) error) error {
	life, kill := context.WithCancel(w.ctx)
	defer kill()
	name += " at " + c.id
	say := func(line string) {
		w.locked(func() { w.log = append(w.log, time.Now().Format("04:05.0 ")+name+": "+line) })
	}
	w.locked(func() { w.kills[name] = kill })
	post := func(ctx context.Context, path string, in, out any) error {
		if err := life.Err(); err != nil {
			return err
		}
		return c.post(ctx, path, in, out)
	}
	storage := &processStorage{memStorage: w.mem, w: w, c: c, life: life, kill: kill}
	defer storage.resume()
	err := command(life, Options{Storage: storage, Post: post, Progress: func(Progress) {}, Warn: say, Note: say})
	say(fmt.Sprint("ends: ", err))
	return err
}

// followNames has those that a site may run.
var followNames = []string{"follow", "second follow"}

func (w *standbyWorld) keepFollowing(name string, c *simCluster) {
	for wake.Sleep(w.ctx, time.Duration(1+w.intN(3000))*time.Millisecond) {
		held := false
		w.locked(func() { held = w.held == c })
		if !held {
			_ = w.process(name, c, func(ctx context.Context, o Options) error {
				return Follow(ctx, o, Schedule{Every: 2 * time.Second, Keep: 2 * time.Minute}, func(Point) {})
			})
		}
	}
}

// insist repeats a command of the operator until it succeeds.
func (w *standbyWorld) insist(name string, c *simCluster, command func(context.Context, Options) error) {
	for start := time.Now(); w.process(name, c, command) != nil && wake.Sleep(w.ctx, time.Second); {
		if time.Since(start) > 10*time.Minute {
			w.locked(func() { w.fail("STUCK", "%s keeps failing at %s: %+v", name, c.id, c.states()) })
		}
	}
}

func (w *standbyWorld) await(oracle, what string, ok func() bool) {
	for start, done := time.Now(), false; !done && wake.Sleep(w.ctx, 100*time.Millisecond); {
		w.locked(func() {
			done = ok()
			if !done && time.Since(start) > 10*time.Minute {
				w.fail(oracle, "waited in vain for %s: %+v", what, w.standby.states())
			}
		})
	}
}

func (w *standbyWorld) demote(c *simCluster, discard bool) {
	w.insist("demote", c, func(ctx context.Context, o Options) error {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		_, err := Demote(ctx, o, discard)
		return err
	})
}

func (w *standbyWorld) promote(c *simCluster, force bool) {
	w.insist("promote", c, promotion(force))
}

func promotion(force bool) func(context.Context, Options) error {
	return func(ctx context.Context, o Options) error {
		_, err := Promote(ctx, o, force)
		return err
	}
}

func (w *standbyWorld) swap(state string) {
	w.locked(func() {
		w.primary, w.standby = w.standby, w.primary
		w.reached[state]++
	})
}

func (w *standbyWorld) switchOver() {
	w.hold(w.primary) // Only the final point may keep this promotion from opening a second cluster.
	for range 20 {    // A kill must not hide that it would succeed.
		err := w.process("early promote", w.standby, promotion(false))
		if err == nil || strings.Contains(err.Error(), "no final point") {
			break
		}
	}
	w.hold(nil)
	w.demote(w.primary, false)
	wake.Sleep(w.ctx, time.Duration(w.intN(2)*w.intN(8))*time.Second)
	w.promote(w.standby, false)
	w.swap("switchovers")
}

func (w *standbyWorld) giveUpDemotion() {
	_ = w.process("demote", w.primary, func(ctx context.Context, o Options) error {
		ctx, cancel := context.WithTimeout(ctx, time.Duration(w.intN(2000))*time.Millisecond)
		defer cancel()
		_, err := Demote(ctx, o, false)
		return err
	})
	w.locked(w.deliverLate) // or the demotion could begin after this promotion has found nothing to do
	w.promote(w.primary, false)
	w.locked(func() { w.reached["demotions given up"]++ })
}

// loseThePrimary promotes by force while the primary runs on.
func (w *standbyWorld) loseThePrimary() {
	w.promoteByForce()
	w.discardOldPrimary("DEPOSED")
}

func (w *standbyWorld) promoteByForce() {
	w.locked(func() { w.forced = true })
	w.insist("promote", w.standby, func(ctx context.Context, o Options) error {
		p, err := Promote(ctx, o, true)
		if err == nil && !p.WritesLost && !p.AlreadyOpen {
			w.locked(func() { w.fail("SILENT", "a forced promotion reports no loss: %+v", p) })
		}
		return err
	})
	w.swap("forced promotions")
}

func (w *standbyWorld) discardOldPrimary(oracle string) {
	w.await(oracle, "the old primary to close", func() bool {
		states := w.standby.states()
		return states.Role() == standby.Deposed && !states.AnyOpen()
	})
	w.demote(w.standby, true)
	w.locked(func() {
		w.forced = false
		clear(w.counters)
	})
}

func (w *standbyWorld) hold(c *simCluster) {
	w.locked(func() {
		w.held = c
		for _, name := range followNames {
			if c != nil && w.kills[name+" at "+c.id] != nil {
				w.kills[name+" at "+c.id]()
			}
		}
	})
}

func (w *standbyWorld) fallBehind() {
	w.hold(w.standby)
	wake.Sleep(w.ctx, time.Duration(10+w.intN(50))*time.Second)
	w.hold(nil)
}
