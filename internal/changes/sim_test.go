package changes_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/changes"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/internal/tooling/testsize"
	"shardkv/migrate"
)

const (
	shards = 4
	groups = 4
)

// group is a real machine with its log of records, and replicas that lag behind it.
type group struct {
	gid      shard.GID
	machine  *machine.Machine
	rows     *sim.Rows
	log      [][]changes.Record
	replicas [3]replica
	cutOff   bool            // from the consumer
	inFlight *changes.Answer // on its way to the consumer
}

type replica struct {
	ring    *changes.Ring
	applied int
}

// write is an acknowledged SET, of a key that holds its number.
type write struct {
	shard     shard.ID
	at        int
	coveredAt int // the last time before at which its shard was covered; 0 = never
	delivered bool
}

type world struct {
	*rand.Rand
	t         *testing.T
	ringBytes int
	configs   []shard.Config
	groups    map[shard.GID]*group
	writes    []write
	now       int

	merger    *changes.Merger
	routed    int // the config that the consumer knows
	newest    [shards]int
	coveredAt [shards]int
	gapAt     int
	waits     int
}

func newWorld(t *testing.T, seed uint64, ringBytes int) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 1)), t: t, ringBytes: ringBytes, groups: map[shard.GID]*group{}, writes: make([]write, 1)}
	w.configs = []shard.Config{shard.Empty(shards)}
	for gid := shard.GID(1); gid <= groups; gid++ {
		g := &group{gid: gid, machine: machine.New(machine.Config{GID: gid, Epoch: 1, Base: w.configs[0]}), rows: &sim.Rows{}}
		g.machine.OnChange(func(r changes.Record) {
			r.Key = slices.Clone(r.Key)
			g.log[len(g.log)-1] = append(g.log[len(g.log)-1], r)
		})
		for i := range g.replicas {
			g.replicas[i].ring = changes.NewRing(0, ringBytes)
		}
		w.groups[gid] = g
	}
	w.reconfigure()
	return w
}

func (g *group) step(entry []byte) machine.Result {
	g.log = append(g.log, nil)
	return g.machine.Step(g.rows, entry)
}

func (w *world) anyGroup() *group { return w.groups[shard.GID(1+w.IntN(groups))] }

func (w *world) reconfigure() {
	c := shard.Empty(shards)
	c.Num = uint64(len(w.configs))
	for s, old := range w.configs[c.Num-1].Owners {
		if c.Owners[s] = old; old == 0 || w.IntN(2) == 0 {
			c.Owners[s] = w.anyGroup().gid
		}
		c.Groups[c.Owners[s]] = shard.Group{Epoch: 1}
	}
	w.configs = append(w.configs, c)
}

// migrate does a part of one task of a group's leader.
func (w *world) migrate(g *group) {
	tasks := g.machine.Pending()
	if len(tasks) == 0 {
		return
	}
	task := tasks[w.IntN(len(tasks))]
	donor, lost := w.groups[task.Peer], migrate.Lost{Num: task.Num, Epoch: 1, Shards: []shard.ID{task.Shard}}
	switch {
	case task.Kind == migrate.NextConfig:
		if int(task.Num) < len(w.configs) {
			g.step(machine.EncodeConfigs(0, w.configs[task.Num]))
		}
	case task.Kind == migrate.Drop:
		donor.step(machine.EncodeDrop(0, lost))
		g.step(machine.EncodeServed(0, lost))
	case donor.machine.Publish().Shard(task.Shard).Status == migrate.Leaving:
		donor.step(machine.EncodeFreeze(0, lost))
	default:
		if chunks, err := donor.machine.Publish().Chunks(donor.rows, []migrate.Place{{Shard: task.Shard, Cursor: task.Cursor}}, machine.ChunkBytes); err == nil {
			g.step(machine.EncodeChunks(0, machine.AppendChunks(nil, chunks)))
		}
	}
}

func (w *world) write() {
	key := fmt.Appendf(nil, "{%d}%d", w.IntN(100), len(w.writes))
	s := shard.Of(key, shards)
	for _, g := range w.groups {
		if g.machine.Publish().Accepts(s) == machine.OK {
			set := kv.Command{Op: kv.OpSet, Args: [][]byte{key, nil}}
			b := machine.Batch{Lane: shard.Lane{Origin: 1}, Seq: uint64(len(w.writes)), Shard: s, Commands: []kv.Command{set}}
			g.step(machine.EncodeBatches(0, [][]byte{b.Append(nil)}))
			w.writes = append(w.writes, write{shard: s, at: w.now, coveredAt: w.coveredAt[s]})
		}
	}
}

// ask has any replica answer: a deposed leader may, but only the present one can start a stream.
func (w *world) ask(g *group, confirm bool) {
	req, free := w.merger.Next(g.gid)
	if !free {
		w.waits++
	}
	if !free || g.cutOff || g.inFlight != nil {
		return
	}
	r, upTo := &g.replicas[w.IntN(len(g.replicas))], len(g.log)
	if !req.Start && !confirm {
		upTo = r.applied + w.IntN(upTo-r.applied+1)
	}
	for ; r.applied < upTo; r.applied++ {
		for _, rec := range g.log[r.applied] {
			r.ring.Add(rec)
		}
		r.ring.EndEntry(uint64(r.applied + 1))
	}
	req.Filter.Keys = true
	end := changes.Cursor{Epoch: 1, Index: uint64(r.applied)}
	a := changes.Answer{Next: end, Shards: g.machine.Publish().Holdings()}
	if !req.Start {
		a = r.ring.Window().Answer(req, end, 1+w.IntN(100))
	}
	a, err := changes.DecodeAnswer(a.Encode(), shards)
	if err != nil {
		w.t.Fatal(err)
	}
	g.inFlight = &a
}

func (w *world) receive(g *group) {
	if a := g.inFlight; a != nil {
		g.inFlight = nil
		w.take(w.merger.Confirmed(g.gid))
		w.take(w.merger.Receive(g.gid, *a))
	}
}

func (w *world) fail(g *group) {
	g.inFlight = nil
	w.take(w.merger.Fail(g.gid))
}

func (w *world) take(out changes.Output) {
	for _, r := range out.Records {
		_, digits, _ := strings.Cut(string(r.Key), "}")
		n, _ := strconv.Atoi(digits)
		if n <= w.newest[r.Shard] {
			w.t.Fatalf("write %d of shard %d came after write %d", n, r.Shard, w.newest[r.Shard])
		}
		w.newest[r.Shard], w.writes[n].delivered = n, true
	}
	if w.now++; out.Gap {
		w.gapAt = w.now
	}
	w.now++
	for s, covered := range w.merger.Covers() {
		if covered {
			w.coveredAt[s] = w.now
		}
	}
}

func (w *world) routes() []shard.GID { return slices.Sorted(maps.Keys(w.configs[w.routed].Groups)) }

func (w *world) polled() *group {
	gids := w.merger.Needed(w.routes())
	return w.groups[gids[w.IntN(len(gids))]]
}

// catchUp lets the consumer alone work until it has all that it can get.
func (w *world) catchUp() {
	for range 300 {
		if g := w.polled(); g.cutOff {
			w.fail(g)
		} else {
			w.ask(g, true)
			w.receive(g)
		}
	}
}

func (w *world) finishMoves() {
	for range 100 * len(w.configs) {
		w.migrate(w.anyGroup())
	}
	w.routed = len(w.configs) - 1
}

func (w *world) run(steps int, faults bool) {
	for range steps {
		switch n := w.IntN(200); {
		case n < 50:
			w.write()
		case n < 130:
			w.migrate(w.anyGroup())
		case n < 133:
			w.reconfigure()
		case n < 136:
			w.routed = min(w.routed+1, len(w.configs)-1)
		case w.merger == nil:
		case n < 167:
			w.ask(w.polled(), false)
		case n < 198:
			w.receive(w.polled())
		case faults:
			w.fault()
		}
	}
}

func (w *world) fault() {
	switch g := w.anyGroup(); w.IntN(4) {
	case 2:
		late := w.polled()
		late.inFlight = nil
		w.take(w.merger.Overdue(late.gid))
	case 0:
		g.cutOff = !g.cutOff
	case 1:
		w.fail(w.polled())
	default: // a restart or a snapshot
		g.replicas[w.IntN(len(g.replicas))] = replica{changes.NewRing(uint64(len(g.log)), w.ringBytes), len(g.log)}
	}
}

// If this fails, a leader change or a move loses, repeats or reorders a change, or empties all caches.
func TestNothingIsLostThroughMovesAndLeaderChanges(t *testing.T) {
	waits := 0
	for seed := range testsize.Pick[uint64](20, 100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, seed, changes.RingBytes)
			w.finishMoves()
			w.merger = changes.NewMerger(shards, w.routes())
			w.catchUp()
			w.run(600, false)
			w.finishMoves()
			w.catchUp()
			if lost := slices.IndexFunc(w.writes[1:], func(x write) bool { return !x.delivered }); lost >= 0 || w.gapAt != 0 {
				t.Errorf("write %d is lost; a gap at %d", lost+1, w.gapAt)
			}
			waits += w.waits
		})
	}
	if waits == 0 {
		t.Error("no arrival had to wait for its departure")
	}
}

// If this fails, a client keeps a stale value after an overflow, a restart or a partition.
func TestEveryLossIsFollowedByAGap(t *testing.T) {
	losses := 0
	for seed := range testsize.Pick[uint64](30, 300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, seed, []int{512, changes.RingBytes}[seed%2])
			w.run(w.IntN(200), false)
			w.routed = max(w.routed, 1)
			w.merger = changes.NewMerger(shards, w.routes())
			for range 4 {
				w.run(150, true)
				w.catchUp()
				for n, x := range w.writes {
					if !x.delivered && x.coveredAt > w.gapAt {
						t.Fatalf("write %d is lost, and its shard was covered after the last gap: %+v", n, x)
					}
				}
			}
			w.finishMoves()
			for gid, g := range w.groups {
				g.cutOff = !slices.Contains(w.routes(), gid) // one that has left never answers again
			}
			w.catchUp()
			for n, x := range w.writes {
				if x.delivered || x.coveredAt == 0 {
					continue
				} else if losses++; x.at > w.gapAt {
					t.Fatalf("write %d is lost, and no gap followed: %+v", n, x)
				}
			}
			if slices.Contains(w.merger.Covers(), false) {
				t.Errorf("after the faults, these shards are covered: %v", w.merger.Covers())
			}
		})
	}
	if losses == 0 {
		t.Error("no write was lost")
	}
}

// If this fails, a recovery or a cancellation changes a shard's owner behind the listeners' backs.
func TestRepairIsAGap(t *testing.T) {
	w := newWorld(t, 1, changes.RingBytes)
	w.finishMoves()
	w.merger = changes.NewMerger(shards, w.routes())
	w.catchUp()
	w.groups[w.configs[1].Owners[0]].step(machine.EncodeRecovered(1))
	if w.catchUp(); w.gapAt == 0 || w.merger.Covers()[0] {
		t.Errorf("a gap at %d; covered: %v", w.gapAt, w.merger.Covers())
	}
}
