package delivery

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/internal/tooling/testsize"
	"shardkv/migrate"
)

const simShards = 4

// TestLocatorFindsEveryShard is a simulator. Its groups run the product's machine, and take configs and
// move shards at very different speeds. Wherever they stop, the Locator must find each shard that is served.
func TestLocatorFindsEveryShard(t *testing.T) {
	want := []string{"cycle of hints", "owner without leader", "late refusal", "handover", "recipient of a later move", "five groups asked", "donor kept"}
	reached := testsize.Reached{}
	for seed := range testsize.SimSeeds(t, 100, 2000).Until(func() bool { return reached.All(want) }) {
		synctest.Test(t, func(t *testing.T) {
			w := newSearchWorld(t, seed, reached)
			for range 300 {
				w.step()
			}
		})
	}
	reached.Require(t, want)
}

// searchWorld is the Owners of its Locator.
type searchWorld struct {
	t       *testing.T
	seed    uint64
	rng     *rand.Rand
	reached testsize.Reached
	locator *Locator
	configs []shard.Config
	groups  []*simGroup // by gid - 1
	late    []func()    // answers on their way
}

type simGroup struct {
	*machine.Machine
	rows       sim.Rows
	gid        shard.GID
	slow       bool
	leaderless bool
}

func newSearchWorld(t *testing.T, seed uint64, reached testsize.Reached) *searchWorld {
	w := &searchWorld{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), reached: reached}
	w.locator = newLocator(w, simShards)
	empty := shard.Empty(simShards)
	first := empty.Clone()
	first.Num = 1
	for i := range 2 + w.rng.IntN(15) {
		gid := shard.GID(i + 1)
		first.Groups[gid] = shard.Group{Epoch: 1}
		w.groups = append(w.groups, &simGroup{Machine: machine.New(machine.Config{GID: gid, Epoch: 1, Base: empty}), gid: gid, slow: w.rng.IntN(3) == 0})
	}
	for s := range first.Owners {
		first.Owners[s] = w.anyGroup().gid
	}
	w.configs = []shard.Config{empty, first}
	return w
}

func (w *searchWorld) Config() shard.Config { return w.configs[len(w.configs)-1] }

func (w *searchWorld) Stale(shard.GID) {}

// Donors follows the rule of a node's table.
func (w *searchWorld) Donors() (donors []shard.GID) {
	for _, g := range w.groups {
		gives := g.Num() < w.Config().Num
		for s := range shard.ID(simShards) {
			gives = gives || g.Publish().Shard(s).Status == migrate.Leaving
		}
		if gives && !g.leaderless {
			donors = append(donors, g.gid)
		}
	}
	return donors
}

func (w *searchWorld) anyGroup() *simGroup { return w.groups[w.rng.IntN(len(w.groups))] }

func (w *searchWorld) step() {
	s := shard.ID(w.rng.IntN(simShards))
	switch n := w.rng.IntN(100); {
	case n < 8:
		w.assign(s)
	case n < 60:
		for _, g := range w.groups {
			if !g.leaderless && (!g.slow || w.rng.IntN(20) == 0) {
				w.drive(g)
			}
		}
	case n < 65:
		w.anyGroup().leaderless = w.rng.IntN(4) == 0
	case n < 70:
		<-time.After(time.Duration(1+w.rng.IntN(1000)) * time.Millisecond)
	case n < 80: // A client gives up in the middle of a search.
		w.attempt(s)
	case n < 85:
		g := w.groups[w.locator.Serving(s)-1]
		reply := g.Publish().Refusal(s)
		w.late = append(w.late, func() { w.locator.Learn(s, reply.Code, g.gid, reply.Ask) })
	default:
		w.find(s)
	}
}

func (w *searchWorld) assign(s shard.ID) {
	next := w.Config().Clone()
	next.Num++
	next.Owners[s] = w.anyGroup().gid
	w.configs = append(w.configs, next)
}

func (g *simGroup) commit(entry []byte) { g.Step(&g.rows, entry) }

// drive takes one step that a group owes.
func (w *searchWorld) drive(g *simGroup) {
	tasks := g.Pending()
	if len(tasks) == 0 {
		return
	}
	switch task := tasks[w.rng.IntN(len(tasks))]; {
	case task.Kind == migrate.Pull && w.rng.IntN(2) == 0:
		w.freeze(task.Shard, task.Num, w.groups[task.Peer-1])
	case task.Kind == migrate.Pull:
		w.install(task.Shard, task.Num, w.groups[task.Peer-1], g)
	case task.Kind == migrate.Drop:
		lost := migrate.Lost{Num: task.Num, Epoch: 1, Shards: []shard.ID{task.Shard}}
		w.groups[task.Peer-1].commit(machine.EncodeDrop(0, lost))
		g.commit(machine.EncodeServed(0, lost))
	case task.Num <= w.Config().Num:
		g.commit(machine.EncodeConfigs(0, w.configs[task.Num]))
	}
}

func (w *searchWorld) freeze(s shard.ID, num uint64, donor *simGroup) {
	donor.commit(machine.EncodeFreeze(0, migrate.Lost{Num: num, Epoch: 1, Shards: []shard.ID{s}}))
}

func (w *searchWorld) install(s shard.ID, num uint64, donor, recipient *simGroup) {
	at := []migrate.Place{{Shard: s, Cursor: migrate.Cursor{Num: num}}}
	if chunks, err := donor.Publish().Chunks(&donor.rows, at, machine.ChunkBytes); err == nil {
		recipient.commit(machine.EncodeChunks(0, machine.AppendChunks(nil, chunks)))
	}
}

// attempt sends a request once, as Call and a Protocol do.
func (w *searchWorld) attempt(s shard.ID) (*simGroup, machine.BatchReply) {
	g := w.groups[w.locator.Serving(s)-1]
	if g.leaderless {
		w.locator.Search(s, g.gid)
		return g, machine.BatchReply{Code: machine.WrongGroup}
	}
	reply := g.Publish().Refusal(s)
	w.locator.Learn(s, reply.Code, g.gid, reply.Ask)
	return g, reply
}

// find repeats a request while the groups stand still. The search may have to end a round that began earlier.
func (w *searchWorld) find(s shard.ID) {
	at := slices.IndexFunc(w.groups, func(g *simGroup) bool { return !g.leaderless && g.Publish().Accepts(s) == machine.OK })
	if at < 0 {
		return
	}
	server := w.groups[at]
	deadline := time.Now().Add(DetourFor + handoverWait + time.Duration(2*len(w.groups))*LongestPause)
	var asked []shard.GID
	for attempts := 1; ; attempts++ {
		g, reply := w.attempt(s)
		if g == server {
			break
		}
		asked = append(asked, g.gid)
		w.noteRefusal(s, g, reply, asked)
		if time.Now().After(deadline) {
			w.t.Fatalf("seed %d: LOST: group %d serves shard %d, and the search asks %v", w.seed, server.gid, s, asked)
		}
		if len(w.late) > 0 && len(asked) == 1 {
			w.late[0]()
			w.late = w.late[1:]
			w.reached["late refusal"]++
		}
		<-time.After(pauseAfter(attempts))
	}
	w.checkKept(s, server)
	w.checkHandover(s, server)
}

func (w *searchWorld) noteRefusal(s shard.ID, g *simGroup, reply machine.BatchReply, asked []shard.GID) {
	if slices.Contains(asked, reply.Ask) {
		w.reached["cycle of hints"]++
		if reply.Code == machine.Moving {
			w.reached["recipient of a later move"]++
		}
	}
	if g.leaderless && g.gid == w.locator.Owner(s) {
		w.reached["owner without leader"]++
	}
	if len(slices.Compact(slices.Sorted(slices.Values(asked)))) >= 5 {
		w.reached["five groups asked"]++
	}
}

// checkKept checks that neither time nor a new config makes the node search for a donor again.
func (w *searchWorld) checkKept(s shard.ID, server *simGroup) {
	if server.gid == w.locator.Owner(s) || w.rng.IntN(4) > 0 {
		return
	}
	w.assign(s)
	<-time.After(2 * DetourFor)
	if g, _ := w.attempt(s); g != server {
		w.t.Fatalf("seed %d: FORGOTTEN: group %d serves shard %d, and group %d is asked", w.seed, server.gid, s, g.gid)
	}
	w.reached["donor kept"]++
}

// checkHandover freezes a shard for a few attempts. The first one after its arrival must succeed.
func (w *searchWorld) checkHandover(s shard.ID, donor *simGroup) {
	h := donor.Publish().Shard(s)
	if h.Status != migrate.Leaving {
		return
	}
	recipient := w.groups[h.Peer-1]
	if recipient.leaderless || recipient.Num() != h.Num {
		return
	}
	w.freeze(s, h.Num, donor)
	for i := range 2 + w.rng.IntN(5) {
		w.attempt(s)
		<-time.After(pauseAfter(i + 1))
	}
	w.install(s, h.Num, donor, recipient)
	if g, _ := w.attempt(s); g != recipient {
		w.t.Fatalf("seed %d: PAUSE: shard %d has arrived at group %d, and group %d is asked", w.seed, s, recipient.gid, g.gid)
	}
	w.reached["handover"]++
}
