package txnsim

import (
	"fmt"
	"slices"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/cache"
	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/standby"
	"shardkv/internal/version"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

// TestFeeds follows all keys of database 0 with a feed, in three kinds of worlds. A calm one has transactions,
// elections, moves and late messages. A rough one adds flushes, small limits and users who delete the stream.
// In a lossy one groups lose data and shards close, so only the readers' copies are judged.
func TestFeeds(t *testing.T) {
	want := []string{
		"reset start", "reset flush", "reset deleted", "reset trimmed", "reset lost", "entry expired", "entry evicted", "entry rename_to",
		"delivery repeated", "delivery late", "blocks moved", "marks moved", "mark ahead", "stream has another type",
		"two-phase commit", "spanning commit", "part moved", "recovery", "abandonment", "promotion", "feed replaced",
	}
	seeds := allSeeds(t)
	seeds.Least /= 3
	explore(t, seeds, want, func(seed uint64, reached map[string]int) {
		w := newFeedWorld(newWorldAt(t, seed, reached, version.Latest))
		const phases = 5 // Each ends with all checks, since a later reset would hide a missing event.
		for range phases {
			faults := w.faults
			w.streamDown = w.rough && w.chance(40)
			for range steps / phases {
				w.feedStep()
			}
			if w.lossy {
				w.loseWhatWasRead()
			}
			w.settleFeed()
			w.faults = faults
		}
		w.dropFeed()
	})
}

const streamDB = 2

var (
	streamKey = []byte("changes")
	followed  = slices.Concat(counters, collections)
)

type feedWorld struct {
	*world
	rough      bool
	streamDown bool // no delivery arrives, so outboxes overflow
	lists      []feed.List
	observer   observer
	readers    []*reader
	frozen     map[frozenCopy]string
	lossFrom   [groups]int // the entries of each log that a recovery keeps at least
}

func newFeedWorld(base *world) *feedWorld {
	w := &feedWorld{world: base, rough: base.seed%3 != 0, frozen: map[frozenCopy]string{}}
	w.lossy = w.seed%3 == 2
	f := feed.Feed{Key: streamKey, StreamDB: streamDB, Keep: feed.MaxKeep, Size: feed.MaxSize}
	f.Patterns = [][]byte{[]byte("[a-e]"), []byte("????"), []byte("q*")}
	if w.rough {
		f.Keep = pick[int64](w.world, feed.MinKeep, feed.MaxKeep)
		f.Size = pick[int64](w.world, feed.MinSize, feed.MinSize, feed.MaxSize)
	}
	w.lists = []feed.List{feed.List{}.With(f, 1)}
	w.observer = observer{after: "0", positions: map[string][]int{}}
	w.drain()
	w.observe()
	w.observer.started = true
	w.keepLogs()
	w.readers = []*reader{{after: "0"}, {after: "0"}}
	return w
}

func (w *feedWorld) newest() feed.List { return w.lists[len(w.lists)-1] }

func (w *feedWorld) feedStep() {
	if len(w.processes) < 4 && w.lossy {
		w.spawnBody([]string{w.changeLine(), w.changeLine()}, pick(w.world, 0, 300))
	} else if len(w.processes) < 4 {
		w.spawn(pick(w.world, (*process).client, (*process).client, (*process).spanningBatches, (*process).wideBatches))
	}
	switch g, n := pick(w.world, w.groups...), w.rng.IntN(100); {
	case n < 12 && !w.streamDown:
		w.relay(g)
	case n < 16:
		w.logFeeds(g, pick(w.world, w.newest(), pick(w.world, w.lists...)))
	case n < 24:
		pick(w.world, w.readers...).step(w)
	case n < 25:
		w.move()
	case n < 26 && w.rough && w.seed%2 == 0:
		w.disturb()
	case n < 28 && w.lossy && w.seed%4 < 2:
		w.lose(g)
	case n < 29 && w.lossy && w.streamDown:
		for i := range 40 {
			w.run(command("SET a", i))
		}
	case n < 40 && w.lossy:
		w.run(command(w.changeLine()))
	}
	if w.lossy {
		w.lossyStep()
	} else {
		w.step()
	}
	w.observe()
	w.checkRows()
}

func (w *feedWorld) logFeeds(g *group, list feed.List) {
	if g.leader.Publish().Feeds().Wants(list) {
		g.commit(machine.EncodeFeeds(0, list, uint16(w.rng.Uint32())))
	}
}

// relay does one round of a leader, or of a replica that is behind and takes itself for one.
// Its command and its entry may be lost, or come much later.
func (w *feedWorld) relay(g *group) {
	r := g.leader
	if w.chance(w.faults) {
		r = g.follower
	}
	for _, f := range r.Publish().FeedList().Feeds {
		if w.chance(10) {
			w.run(machine.TrimFeedCommand(&f))
		}
		if !r.Publish().Feeds().HasBlocks(f.ID) {
			continue
		}
		cmd, _ := r.Publish().Delivery(&r.rows, &f, w.rng.IntN(100))
		if w.chance(w.faults) {
			w.late = append(w.late, func() {
				w.reached["delivery late"]++
				w.run(cmd)
			})
			continue
		}
		reply := w.run(cmd)
		if reply.Kind == kv.Error && string(reply.Data) == kv.TextWrongType {
			w.reached["stream has another type"]++
		}
		if reply.Kind != kv.Bulk {
			continue
		}
		marks := feed.ReadDelivery(wire.NewReader(reply.Data), shards)
		if sent := feed.ReadDelivery(wire.NewReader(cmd.Args[1]), shards); marks.Runs[0].Epoch > sent.Runs[0].Epoch && r == g.leader {
			w.reached["mark ahead"]++
		}
		trim := func() { g.commit(machine.EncodeRelayed(0, marks)) }
		if !w.chance(w.faults) {
			trim()
			continue
		}
		w.reached["delivery repeated"]++
		w.late = append(w.late, trim)
		g.elect()
	}
}

// run executes a command on a lane of its own, unknown to the oracle. The reply is zero if no group takes it.
func (w *feedWorld) run(cmd kv.Command) kv.Reply {
	s, one := cmd.Shard(shard.Map{Shards: shards})
	if !one {
		return kv.Reply{}
	}
	return w.runIn(s, cmd)
}

func (w *feedWorld) runIn(s shard.ID, cmd kv.Command) kv.Reply {
	g := w.route(s)
	b := machine.Batch{Lane: shard.Lane{Origin: w.rng.Uint64()}, Seq: 1, Shard: s, Stamp: g.leader.Clock(), Commands: []kv.Command{cmd}}
	reply := g.commit(machine.EncodeBatches(0, [][]byte{b.Append(nil)})).Replies[0]
	if reply.Code != machine.OK {
		return kv.Reply{}
	}
	return reply.Replies[0]
}

func onStream(words ...any) kv.Command {
	cmd := command(words...)
	cmd.DB = streamDB
	return cmd
}

// disturb does what users may do to a feed.
func (w *feedWorld) disturb() {
	flush, s := kv.FlushCommand(0, w.chance(30)), shard.ID(w.rng.IntN(shards))
	switch n := w.rng.IntN(10); {
	case n < 3 && w.lossy:
		w.runIn(s, flush)
	case n < 3:
		w.spawn(func(p *process) { p.flush(flush, s) })
	case n < 9:
		w.run(pick(w.world, onStream("DEL changes"), onStream("DEL changes"), onStream("PEXPIRE changes 20"), onStream("SET changes mine PX 50")))
	default:
		w.reached["feed replaced"]++
		f := w.newest().Feeds[0]
		w.lists = append(w.lists, w.newest().Without(f.Key, 0))
		w.lists = append(w.lists, w.newest().With(f, 0))
		for _, g := range w.groups { // The IDs of the new feed do not continue those of a deleted stream.
			g.commit(machine.EncodeBatches(g.leader.Clock()+1, nil))
		}
		w.changed()
	}
}

// changeLine returns a write whose value no other has.
func (w *feedWorld) changeLine() string {
	n, key := w.rng.Uint32(), pick(w.world, counters...)
	return pick(w.world, fmt.Sprint("SET ", key, " ", n), fmt.Sprint("SET ", key, " ", n, " PX 40"), "DEL "+key,
		fmt.Sprint("RPUSH queue ", n), fmt.Sprint("HSET hash ", n%5, " ", n), "RENAME queue done")
}

// lossyStep is world.step without the oracle.
func (w *feedWorld) lossyStep() {
	w.now += turn
	switch g, n := pick(w.world, w.groups...), w.rng.IntN(100); {
	case n < 60 && len(w.processes) > 0:
		w.resume(pick(w.world, w.processes...))
	case n < 75:
		if g.drive() { // Only what follows the last move may be lost, so that no repair of a move is needed.
			w.keepLogs()
		}
	case n < 82:
		g.passTime()
	case n < 86:
		g.follow(w.rng.IntN(8))
	case n < 91 && len(w.late) > 0:
		i := w.rng.IntN(len(w.late))
		w.late[i]()
		w.late = slices.Delete(w.late, i, i+1)
	case n < 97:
		if records := g.leader.Publish().Transactions().All(); len(records) > 0 {
			w.recover(pick(w.world, records...))
		}
	default:
		g.commit(machine.EncodeCaches(0, settings.Caches{}.With(settings.Cache{Size: shards}, 1)))
		g.commit(machine.EncodeEvict(0, 0, 0, []cache.Victim{{Key: []byte(pick(w.world, followed...))}}))
	}
}

func (w *feedWorld) keepLogs() {
	for i, g := range w.groups {
		w.lossFrom[i] = len(g.log)
	}
}

// loseWhatWasRead lets the readers copy the last writes, and then has a loss.
func (w *feedWorld) loseWhatWasRead() {
	w.settleFeed()
	kept := w.lossFrom
	for _, key := range counters {
		w.run(command("SET", key, w.rng.Uint32()))
	}
	w.settleFeed()
	if key := []byte(pick(w.world, counters...)); w.chance(30) { // A start is lost too, whose mark the stream has.
		w.promote(key)
		w.settleFeed()
		g := w.serving(shard.Of(key, shards))
		w.recoverFrom(g, kept[g.gid-1])
		return
	}
	w.lossFrom = kept
	w.lose(pick(w.world, w.groups...))
}

// lose changes keys without events: a group is recovered, a shard starts empty, or one is closed and applies a point.
func (w *feedWorld) lose(g *group) {
	config, s := w.configs[len(w.configs)-1], shard.ID(w.rng.IntN(shards))
	moving := func(g *group) bool {
		return g.leader.Num() < config.Num || slices.ContainsFunc(g.leader.Pending(), func(t migrate.Task) bool { return t.Kind == migrate.Pull || t.Kind == migrate.Drop })
	}
	if slices.ContainsFunc(w.groups, moving) {
		w.finishMoves()
		w.keepLogs()
		return
	}
	switch w.rng.IntN(6) {
	case 0:
		w.reached["abandonment"]++
		w.assign(s, g)
		for _, g := range w.groups {
			g.commit(machine.EncodeRepair(w.latestClock()+1, migrate.Order{Kind: migrate.Pause, Num: config.Num}))
			g.commit(machine.EncodeRepair(0, migrate.Order{Kind: migrate.Reset, Config: w.configs[len(w.configs)-1]}))
		}
		w.keepLogs()
	case 1:
		w.promote([]byte(pick(w.world, counters...)))
	default:
		w.recoverFrom(g, max(len(g.log)-w.rng.IntN(40), w.lossFrom[g.gid-1]))
	}
}

func (w *feedWorld) latestClock() (latest int64) {
	for _, g := range w.groups {
		latest = max(latest, g.leader.Clock())
	}
	return latest
}

// recoverFrom recovers a group from the first entries of its log.
func (w *feedWorld) recoverFrom(g *group, entries int) {
	w.reached["recovery"]++
	config, generation := w.configs[len(w.configs)-1], w.rng.Uint64()
	var stamp int64
	if g.gid == config.Owners[shard.Of(streamKey, shards)] { // The IDs of a stream need log time to go on, but an outbox does not.
		stamp = w.latestClock() + 1
	}
	g.truncate(entries)
	g.commit(machine.EncodeRecovered(generation))
	g.commit(machine.EncodeRepair(stamp, migrate.Order{Kind: migrate.Verify, Generation: generation, Num: config.Num, Changed: make([]uint64, shards)}))
	w.lossFrom[g.gid-1] = len(g.log)
}

func (w *feedWorld) promote(key []byte) {
	faults := w.faults
	w.faults = 0
	s := shard.Of(key, shards)
	r := w.serving(s).leader
	_, reply := r.Publish().Read(&r.rows, s, kv.Command{Op: kv.OpGetRole})
	term := standby.ReadState(wire.NewReader(reply.Data)).Term
	w.runIn(s, standby.Change{Term: term, Next: standby.State{Role: standby.Standby, Term: term + 2}}.Command())
	w.logFeeds(w.serving(s), w.newest())
	if w.run(kv.ApplyCommand(term+2, 0, key, kv.Piece{First: true}, [][][]byte{{fmt.Append(nil, w.rng.Uint32())}})).Kind == kv.Int {
		w.reached["promotion"]++
	}
	w.runIn(s, standby.Change{Term: term + 2, Next: standby.State{Term: term + 4}}.Command())
	w.faults = faults
	w.keepLogs()
}

// drain relays without faults until no group has work. A feed's start takes a few rounds.
func (w *feedWorld) drain() {
	faults := w.faults
	w.faults = 0
	for range 6 {
		for _, g := range w.groups {
			w.logFeeds(g, w.newest())
			w.relay(g)
		}
	}
	w.faults = faults
}

// settleFeed ends the faults and the writes. The stream must then be complete, the copies exact and the outboxes empty.
func (w *feedWorld) settleFeed() {
	if w.lossy {
		for _, p := range w.processes {
			p.stop()
		}
		w.processes, w.faults = nil, 0
		w.finishMoves()
		w.keepLogs()
		w.recoverAll()
	} else {
		w.settle()
		w.late = nil
	}
	for range 2 { // The second round is for an expiry that the stream's key has got.
		for _, g := range w.groups {
			for g.commit(machine.EncodeTick(g.leader.Clock() + 500)).More {
			}
		}
		w.changed()
		w.drain()
	}
	w.observe()
	w.observer.checkComplete(w)
	for _, r := range append(w.readers, &reader{after: "0"}) {
		r.checkCopy(w)
	}
	w.checkNoRows("b")
}

func (w *feedWorld) dropFeed() {
	w.faults = 0
	w.lists = append(w.lists, w.newest().Without(streamKey, 0))
	w.drain()
	w.checkNoRows("bomt")
	for _, g := range w.groups {
		g.elect()
	}
}
