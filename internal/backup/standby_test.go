package backup

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/standby"
	"shardkv/internal/tooling/pointtest/largekeys"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

func newLatest(t testing.TB) *replica {
	r := newReplica(t)
	r.m.Step(&r.rows, machine.EncodeUpgrade(r.now, version.Latest))
	return r
}

func (r *replica) role() standby.State {
	_, reply := r.m.Publish().Read(&r.rows, 0, kv.Command{Op: kv.OpGetRole})
	return standby.ReadState(wire.NewReader(reply.Data))
}

func (r *replica) reply(b machine.Batch) machine.BatchReply {
	if b.Seq == 0 {
		r.seq++
		b.Seq = r.seq
	}
	b.Stamp = r.now
	return r.m.Step(&r.rows, machine.EncodeBatches(r.now, [][]byte{b.Append(nil)})).Replies[0]
}

// finish repeats a command of a standby until it is done, as the router does.
func (r *replica) finish(cmd kv.Command) {
	r.t.Helper()
	cmd.Large = true
	for range 100 {
		reply := r.reply(machine.Batch{Commands: []kv.Command{cmd}})
		if reply.Code != machine.OK || reply.Replies[0].Kind != kv.Int {
			r.t.Fatalf("%s %.20q: %v %q", cmd.Name(), cmd.Args[0], reply.Code, reply.Replies[0].Data)
		}
		if reply.Replies[0].Int == 0 {
			return
		}
	}
	r.t.Fatalf("%s does not end", cmd.Name())
}

func (r *replica) become(role standby.Role, empty Replaced) {
	old := standby.Shards{r.role()}
	r.finish(RoleRequest{Terms: []uint64{old.Term()}, Next: old.Become(role), Empty: empty}.Command(0))
}

func (r *replica) applyKeys(keys savedKeys) {
	r.t.Helper()
	for _, records := range keys {
		for _, rec := range records {
			cmd, err := rec.ApplyCommand(r.role().Term)
			if err != nil {
				r.t.Fatal(err)
			}
			r.finish(cmd)
		}
	}
}

// items returns the sorted items of the live keys. Streams may order them by other serial numbers of their groups.
func (r *replica) items() map[kv.Key]string {
	r.m.Step(&r.rows, machine.EncodeTick(r.now))
	all := map[kv.Key]string{}
	for key, records := range keysIn(r.t, r.export(onlyShard, PageBytes)) {
		var d Digest
		for _, rec := range records {
			if err := d.AddRecord(rec, r.now); err != nil {
				r.t.Fatal(err)
			}
		}
		if d.Items > 0 {
			all[key] = fmt.Sprint(d)
		}
		keys := r.m.Publish().Keyspace(&r.rows, 0)
		if header, _ := keys.Get(key.DB, []byte(key.Name)); kv.IsTorn(keys, key.DB, []byte(key.Name), header) {
			r.t.Fatalf("%s is torn", key.Quoted())
		}
	}
	return all
}

// Two replicas take turns as the primary. The standby often repeats its last points, as after a restart.
// The chain must stay one that a restore can read.
func TestStandbyEqualsPrimaryThroughSwitchovers(t *testing.T) {
	seeds := testsize.Pick[uint64](1, 12)
	points := testsize.Pick(9, 40)
	if testing.Short() {
		// The race detector takes minutes for each long history.
		seeds = 1
		points = 9
	}
	for seed := range seeds {
		h := &history{replica: newLatest(t), Rand: rand.New(rand.NewPCG(seed, 4)), large: true}
		other := newLatest(t)
		other.become(standby.Standby, nil)
		chain := naiveChain{savedKeys{}, map[kv.Key]map[string][][]byte{}}
		var older *Pin
		var recent []savedKeys
		lines := largekeys.Grow(h.Rand)
		for point := range points {
			for range h.IntN(20) {
				lines = append(lines, largekeys.Next(h.Rand)...)
				lines = append(lines, fmt.Sprintf(groupCommands[h.IntN(len(groupCommands))], h.IntN(3)))
			}
			for _, line := range lines {
				h.try(h.parse(0, line))
			}
			lines = nil
			h.try(kv.UpkeepCommand(kv.Key{Name: []string{"l", "z", "x"}[h.IntN(3)]}))
			h.now += h.Int64N(1000)
			other.now = h.now
			want := h.items()
			other.items() // Its Tick comes before the point.
			p := h.pin()
			p.Source.Patches = true
			keys := h.exportSince(p, older)
			for key, records := range keys {
				chain.apply(t, key, records)
			}
			if !maps.Equal(chain.plain.at(h.now), keysIn(t, h.export(onlyShard, PageBytes)).at(h.now)) {
				t.Fatalf("seed %d, point %d: the chain differs from the primary", seed, point)
			}
			recent = append(recent, keys)
			other.applyKeys(keys)
			other.replay(recent[max(0, len(recent)-h.IntN(4)):])
			other.try(kv.UpkeepCommand(kv.Key{Name: []string{"l", "z", "x"}[h.IntN(3)]}))
			if got := other.items(); !maps.Equal(got, want) {
				t.Fatalf("seed %d, point %d:\n got %v\nwant %v", seed, point, got, want)
			}
			if point%3 == 2 {
				h.become(standby.Standby, nil)
				h.replica, other = other, h.replica
				h.become(standby.Primary, nil)
				if stream := (kv.Key{Name: "x"}); chain.items[stream] == nil {
					// A copy without sort keys lacks the groups' serial numbers, so the new primary
					// may export the same items, which were compared above, in another order.
					chain.plain[stream] = keysIn(t, h.export(onlyShard, PageBytes))[stream]
				}
				p = h.pin()
				p.Source.Patches = true
			}
			older = &p
		}
	}
}

var groupCommands = []string{
	"XGROUP CREATE x g%d 0", "XGROUP CREATE x g%d 0", "XGROUP DESTROY x g%d", "XREADGROUP GROUP g%d a COUNT 5 STREAMS x >",
	"XGROUP CREATECONSUMER x g%d b", "XAUTOCLAIM x g%d b 0 0 COUNT 2", "XGROUP DELCONSUMER x g%d a",
}

func (r *replica) try(cmd kv.Command) { r.reply(machine.Batch{Commands: []kv.Command{cmd}}) }

// replay applies points again, each key from its newest whole copy on.
func (r *replica) replay(points []savedKeys) {
	for i, keys := range points {
		keys = maps.Clone(keys)
		maps.DeleteFunc(keys, func(key kv.Key, _ []Record) bool {
			return slices.ContainsFunc(points[i+1:], func(later savedKeys) bool { return later[key] != nil && later[key][0].Form != Patch })
		})
		r.applyKeys(keys)
	}
}

func TestClosedShardRefusesClients(t *testing.T) {
	r := newLatest(t)
	incr := machine.Batch{Seq: 1, Commands: []kv.Command{r.parse(0, "INCR n")}}
	incr.Lane.Origin = 7
	once := r.parse(0, "INCR n")
	once.Once = &kv.Once{Key: []byte("id"), Window: 1000}
	r.reply(incr)
	r.try(once)
	step := func(kind txn.StepKind, origin uint64, key string) machine.Batch {
		s := txn.Step{Kind: kind, ID: txn.ID{Seq: 1}, Stamp: r.now}
		s.ID.Lane.Origin = origin
		if s.Validates() {
			s.Ops = []txn.Op{{Key: kv.Key{Name: key}, Write: &kv.Write{Key: []byte(key), Value: kv.Value{Data: []byte("v")}}}}
		}
		return machine.StepBatch(&s, false)
	}
	r.reply(step(txn.Prepare, 8, "decided"))
	r.become(standby.Demoted, nil)

	if got := r.reply(incr).Replies[0]; got.Int != 1 {
		t.Errorf("the retry of an executed write gets %q", got.Data)
	}
	if got := r.reply(machine.Batch{Commands: []kv.Command{once}}).Replies[0]; got.Int != 2 {
		t.Errorf("a repeated ONCE gets %q", got.Data)
	}
	for _, cmd := range []kv.Command{r.parse(0, "INCR n"), kv.FlushCommand(0, true), kv.LoadCommand(0, []byte("k"), kv.String, 0, true, [][][]byte{{nil}})} {
		if got := r.reply(machine.Batch{Commands: []kv.Command{cmd}}).Replies[0]; string(got.Data) != kv.TextStandby {
			t.Errorf("%s gets %+v", cmd.Name(), got)
		}
	}
	if _, got := r.m.Publish().Read(&r.rows, 0, r.parse(0, "GET n")); string(got.Data) != kv.TextStandby {
		t.Errorf("GET gets %q", got.Data)
	}
	for i, kind := range []txn.StepKind{txn.Prepare, txn.Commit} {
		if _, err := r.reply(step(kind, uint64(9+i), "refused")).StepOutcome(false); err != txn.ErrStandby {
			t.Errorf("step %d gets %v", kind, err)
		}
	}
	if got := r.m.Publish().Query(&r.rows, &txn.Query{Kind: txn.Load, Ops: []txn.Op{{Key: kv.Key{Name: "n"}}}}, 0); got.Verdict != txn.Closed {
		t.Errorf("a Load gets %+v", got)
	}
	r.reply(step(txn.Apply, 8, ""))
	if keys := r.items(); len(keys) != 2 || keys[kv.Key{Name: "decided"}] == "" {
		t.Errorf("the shard has %v", keys)
	}
}

func TestStandbyEvictsNothing(t *testing.T) {
	r := newLatest(t)
	r.m.Step(&r.rows, machine.EncodeCaches(r.now, settings.Caches{}.With(settings.Cache{Size: 1}, 0)))
	r.do(0, "SET a v")
	if r.m.Publish().Cache(0).Bytes == 0 {
		t.Fatal("the cache is not full")
	}
	r.become(standby.Standby, nil)
	if used := r.m.Publish().Cache(0).Bytes; used != 0 {
		t.Errorf("%d bytes count against the cache, so points would wait for room", used)
	}
}

func TestReloadRemovesLibraries(t *testing.T) {
	r := newLatest(t)
	r.do(kv.FunctionDB, "HSET "+kv.FunctionKey+" a 1")
	r.do(200, "SET a v")
	r.become(standby.Standby, Replaced{0: AllDatabases})
	if keys := r.items(); len(keys) != 0 {
		t.Errorf("the shard has %v", keys)
	}
}

// Sizes differ a little between clusters. If a promoted one patched these keys, no restore could read its points.
func TestKeysSavedWithoutSortKeysAreNotPatched(t *testing.T) {
	long := Record{Key: []byte("long")}
	long.Add([][]byte{make([]byte, 30<<10)})
	list := Record{Key: []byte("list"), Type: kv.List}
	list.Add([][]byte{make([]byte, keyedBytes)})
	r := newLatest(t)
	r.become(standby.Standby, nil)
	r.applyKeys(savedKeys{long.Name(): {long}, list.Name(): {list}})
	r.become(standby.Primary, nil)
	older := r.pin()
	r.do(0, "EXPIRE long 100", "RPUSH list e")
	p := r.pin()
	older.Source.Patches = true
	p.Source.Patches = true
	keys, _ := changes(t, p, &older, PageBytes, false)
	for _, key := range []kv.Key{long.Name(), list.Name()} {
		if keys[key][0].Form == Patch {
			t.Errorf("%s is patched", key.Quoted())
		}
	}
}

func TestRemovalOfABusyConsumerTakesSeveralCommands(t *testing.T) {
	r, other := newLatest(t), newLatest(t)
	r.do(0, "XGROUP CREATE x g 0 MKSTREAM")
	r.do(0, slices.Repeat([]string{"XADD x * f " + strings.Repeat("v", 20)}, 5000)...)
	r.do(0, "XREADGROUP GROUP g a STREAMS x >")
	older := r.pin()
	older.Source.Patches = true
	keys, _ := changes(t, older, nil, PageBytes, false)
	other.become(standby.Standby, nil)
	other.applyKeys(keys)
	r.do(0, "XGROUP DELCONSUMER x g a")
	p := r.pin()
	p.Source.Patches = true
	keys, _ = changes(t, p, &older, PageBytes, false)
	other.applyKeys(keys)
	if got, want := other.items(), r.items(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
