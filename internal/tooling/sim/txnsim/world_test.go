package txnsim

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

const (
	shards = 6
	groups = 3
	steps  = 1500
)

// explore runs a world for each seed, and fails unless they have reached every state in want.
func explore(t *testing.T, seeds testsize.Seeds, want []string, run func(seed uint64, reached map[string]int)) {
	reached := testsize.Reached{}
	for seed := range seeds.Until(func() bool { return reached.All(want) }) {
		run(seed, reached)
	}
	reached.Require(t, want)
}

func allSeeds(t *testing.T) testsize.Seeds { return testsize.SimSeeds(t, 15, 100) }

// fewSeeds is a fifth of allSeeds, for worlds that concentrate on one feature.
func fewSeeds(t *testing.T) testsize.Seeds {
	all := allSeeds(t)
	return testsize.Seeds{Least: all.Least / 5, Most: all.Most / 5}
}

func TestSeeds(t *testing.T) {
	want := []string{
		"one-phase commit", "two-phase commit", "unlogged read", "commit in doubt", "late step", "watch changed", "watch held",
		"plain write locked", "plain read locked", "locked key expired", "record moved", "record reloaded", "scan",
		"local load", "read ahead", "load awaits a lock", "load ends early", "commit fenced",
		"query reads through 0", "query reads through 1", "query reads through 2",
		"coordinator lost between parts", "part moved", "collection half applied", "home has parts",
		"copy awaited in another group", "hold", "held key expired",
	}
	for kind := range txn.Forget + 1 {
		want = append(want, fmt.Sprint("coordinator lost at step ", kind), fmt.Sprint("leader lost at step ", kind))
	}
	explore(t, allSeeds(t), want, func(seed uint64, reached map[string]int) { newWorld(t, seed, reached).run() })
}

type world struct {
	t        *testing.T
	seed     uint64
	rng      *rand.Rand
	reached  map[string]int
	version  version.Cluster
	faults   int      // percent of messages
	crowded  bool     // see crowd
	flushes  bool     // see TestFlushes
	walks    bool     // see TestWalks
	lossy    bool     // groups lose data, so the oracle does not apply
	timed    bool     // see newTimedWorld
	now      int64    // the nodes' clock, ms
	expiring []string // the keys that may expire
	jumps    int      // of the clocks, beyond the life of a lane

	groups      []*group // by gid - 1
	configs     []shard.Config
	processes   []*process
	flushCounts [shards]uint64 // as a node has last heard them
	late        []func()       // messages that their senders have given up
	oracle      oracle
}

func newWorld(t *testing.T, seed uint64, reached map[string]int) *world {
	return newWorldAt(t, seed, reached, version.Floor, version.Latest)
}

func newWorldAt(t *testing.T, seed uint64, reached map[string]int, versions ...version.Cluster) *world {
	w := &world{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), reached: reached, oracle: newOracle(), expiring: slices.Clone(counters)}
	w.version = pick(w, versions...)
	first := shard.Empty(shards)
	first.Num = 1
	for s := range first.Owners {
		first.Owners[s] = shard.GID(1 + s%groups)
		first.Groups[first.Owners[s]] = shard.Group{Epoch: 1}
	}
	w.configs = []shard.Config{shard.Empty(shards), first}
	for gid := range shard.GID(groups) {
		w.groups = append(w.groups, newGroup(w, gid+1))
	}
	for _, g := range w.groups {
		g.drive()
	}
	w.faults = pick(w, 2, 10, 25)
	return w
}

func (w *world) chance(percent int) bool { return w.rng.IntN(100) < percent }

func pick[T any](w *world, list ...T) T { return list[w.rng.IntN(len(list))] }

func (w *world) fail(oracle, format string, args ...any) {
	w.t.Fatalf("seed %d: %s: %s", w.seed, oracle, fmt.Sprintf(format, args...))
}

func (w *world) run() {
	clients, main := pick(w, 2, 3, 5), (*process).client
	if w.seed%8 == 7 {
		clients, main = 2, (*process).slowClient
	}
	for range steps {
		if len(w.processes) < clients {
			w.spawn(main)
		}
		w.step()
	}
	w.settle()
}

func (w *world) step() {
	w.now += turn
	for _, g := range w.groups {
		g.expireLeases()
	}
	switch g, n := pick(w, w.groups...), w.rng.IntN(100); {
	case n < 62:
		w.resume(pick(w, w.processes...))
	case n < 70:
		w.plainRead()
	case n < 82:
		g.drive()
	case n < 86:
		g.passTime()
	case n < 89:
		g.follow(w.rng.IntN(8))
	case n < 93 && len(w.late) > 0:
		i := w.rng.IntN(len(w.late))
		w.late[i]()
		w.late = slices.Delete(w.late, i, i+1)
	case n < 97 && w.walks && w.chance(85): // Recovery would abort nearly every walk.
	case n < 97:
		if records := pick(w, g.leader, g.follower).Publish().Transactions().All(); len(records) > 0 {
			w.recover(pick(w, records...))
		}
	case n < 99:
		w.checkCut()
	default:
		w.move()
	}
}

func (w *world) recover(rec *txn.Record) {
	w.spawn(func(p *process) { _ = txn.Recover(p, rec) })
}

func (w *world) move() {
	w.assign(shard.ID(w.rng.IntN(shards)), pick(w, w.groups...))
}

// assign adds a config that gives a shard to a group.
func (w *world) assign(s shard.ID, to *group) {
	next := w.configs[len(w.configs)-1].Clone()
	next.Num++
	next.Owners[s] = to.gid
	w.configs = append(w.configs, next)
}

func (w *world) finishMoves() {
	for busy := true; busy; {
		busy = slices.Contains([]bool{w.groups[0].drive(), w.groups[1].drive(), w.groups[2].drive()}, true)
	}
}

// settle kills all coordinators and ends the faults. Recovery alone must then unlock every key.
func (w *world) settle() {
	for _, p := range w.processes {
		p.stop()
	}
	w.processes, w.faults = nil, 0
	w.finishMoves()
	for _, deliver := range w.late {
		deliver()
	}
	w.recoverAll()
	w.checkNoRowsLeft()
	w.checkCut()
}

// recoverAll recovers each record once, which must leave none.
func (w *world) recoverAll() {
	for _, g := range w.groups {
		for _, rec := range g.leader.Publish().Transactions().All() {
			w.recover(rec)
		}
	}
	w.finishProcesses()
	for _, g := range w.groups {
		if g.elect(); !g.leader.Publish().Transactions().Empty() {
			w.fail("STUCK", "group %d keeps records", g.gid)
		}
	}
}

func (w *world) finishProcesses() {
	for len(w.processes) > 0 {
		w.resume(pick(w, w.processes...))
	}
}

// process is a coroutine that pauses at each message.
type process struct {
	w     *world
	id    txn.ID
	slow  bool // it waits long before its Loads
	yield func(struct{}) bool
	next  func() (struct{}, bool)
	stop  func()

	progressed int64 // when its attempt last ended a body or reported progress
}

type killed struct{}

func (w *world) spawn(main func(*process)) {
	p := &process{w: w, id: txn.ID{Lane: shard.Lane{Origin: w.rng.Uint64()}}}
	p.next, p.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if v := recover(); v != nil && v != (killed{}) {
				panic(v)
			}
		}()
		p.yield = yield
		main(p)
	})
	w.processes = append(w.processes, p)
}

func (w *world) resume(p *process) {
	if _, alive := p.next(); !alive {
		w.processes = slices.DeleteFunc(w.processes, func(o *process) bool { return o == p })
	}
}

func (p *process) pause() {
	turns := 1
	if p.w.chance(3) {
		turns = 20
	}
	for range turns {
		if !p.yield(struct{}{}) {
			panic(killed{})
		}
	}
}
