package backup

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/tooling/pointtest/largekeys"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// twoScans finds the changed rows by reading all. Like a store, it adds some that are equal.
func twoScans(older, newer machine.Reader) machine.ChangedRows {
	return func(prefix, from []byte, fn func(row, value []byte, exists bool) bool) {
		rows := map[string]bool{}
		for _, r := range []machine.Reader{older, newer} {
			r.Scan(prefix, from, func(row, _ []byte) bool {
				rows[string(row)] = true
				return true
			})
		}
		for _, row := range slices.Sorted(maps.Keys(rows)) {
			before, existed := older.Get([]byte(row))
			after, exists := newer.Get([]byte(row))
			shown := existed != exists || string(before) != string(after) || strings.HasSuffix(row, "1")
			if shown && !fn([]byte(row), after, exists) {
				return
			}
		}
	}
}

// savedKeys has the records of each key.
type savedKeys map[kv.Key][]Record

func keysIn(t testing.TB, records []byte) savedKeys {
	keys := savedKeys{}
	err := EachRecord(records, func(rec Record) error {
		key := kv.Key{DB: rec.DB, Name: string(rec.Key)}
		if rec.Offset == 0 && keys[key] != nil {
			return fmt.Errorf("%s comes twice", key.Quoted())
		}
		keys[key] = append(keys[key], rec)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

// at returns the encoded records of the keys that exist at a time.
func (s savedKeys) at(now int64) map[kv.Key]string {
	lives := func(expiry int64) bool { return expiry == 0 || expiry > now }
	live := map[kv.Key]string{}
	for key, records := range s {
		for _, rec := range records {
			items, _ := rec.DecodeItems() // a deleted key has none
			if lives(rec.ExpireAt) && slices.ContainsFunc(items, func(item [][]byte) bool { return lives(rec.FieldExpiry(item)) }) {
				live[key] += string(rec.Append(nil))
			}
		}
	}
	return live
}

func (r *replica) pin(committed ...string) Pin {
	return Pin{r.m.Publish(), r.rows.Clone(), Source{Shards: onlyShard.Shards, Committed: committed}}
}

// changes exports a pin. older may be nil.
func changes(t testing.TB, p Pin, older *Pin, limit int, late bool) (savedKeys, Tally) {
	var parent *Parent
	if older != nil {
		parent = &Parent{*older, twoScans(older.Rows, p.Rows)}
	}
	var records []byte
	var tally Tally
	for at := (Cursor{}); !at.Done(p.Source); {
		page, err := ExportChanges(p, parent, at, limit, func() bool { return late })
		if err != nil {
			t.Fatal(err)
		}
		records = append(records, page.Records...)
		tally.Add(page.Tally)
		at = page.Cursor
	}
	return keysIn(t, records), tally
}

// history makes random changes to a replica.
type history struct {
	*replica
	*rand.Rand
	intents   []txn.ID
	committed []string // in another group
	large     bool     // the commands are those of package largekeys
}

// In these commands K stands for a key and N for a number.
var randomCommands = []string{
	"SET K N", "SET K N PX N00", "DEL K", "DEL K", "PEXPIRE K N00", "PERSIST K", "APPEND K N", "RENAME K other",
	"HSET K f N", "HSET K N v", "HDEL K N", "RPUSH K N N", "LSET K 0 N", "LPOP K", "SADD K N", "SREM K N", "ZADD K N m", "ZPOPMIN K",
	"XADD K * f N", "XGROUP CREATE K g 0", "XREADGROUP GROUP g N STREAMS K >", "XTRIM K MAXLEN 1", "PFADD K N",
	"HPEXPIRE K N00 FIELDS 1 f", "HSETEX K PX N00 FIELDS 1 N v", "HPERSIST K FIELDS 1 f",
}

func (h *history) database() uint8 { return []uint8{0, 0, 3, 15, 17, 255}[h.IntN(6)] }

func (h *history) command() kv.Command {
	if h.large {
		return h.parse(0, largekeys.Next(h.Rand)[0])
	}
	words := strings.NewReplacer(" K", fmt.Sprint(" k", h.IntN(5)), " N", fmt.Sprint(" ", 1+h.IntN(3)))
	return h.parse(h.database(), words.Replace(randomCommands[h.IntN(len(randomCommands))]))
}

// try ignores refusals, such as for a wrong type or a locked key.
func (h *history) try(cmd kv.Command) {
	h.seq++
	h.send(machine.Batch{Seq: h.seq, Stamp: h.now, Commands: []kv.Command{cmd}})
}

func (h *history) send(b machine.Batch) {
	h.m.Step(&h.rows, machine.EncodeBatches(h.now, [][]byte{b.Append(nil)}))
}

func (h *history) step() {
	h.now += h.Int64N(20)
	switch n := h.IntN(100); {
	case n < 4:
		h.try(kv.FlushCommand(h.database(), n == 0))
	case n < 8: // A flush of so many keys takes a new slot.
		db := h.database()
		for i := range 40 {
			h.try(h.parse(db, fmt.Sprintf("SET many%d v", i)))
		}
	case n < 9:
		h.try(h.parse(h.database(), "RPUSH k1"+strings.Repeat(" e", recordItems+1)))
	case n < 12:
		h.try(h.parse(kv.FunctionDB, []string{"HSET libraries a 1", "HSET libraries a 2", "DEL libraries"}[n%3]))
	case n < 18:
		h.m.Step(&h.rows, machine.EncodeTick(h.now))
	case n < 26:
		h.prepare()
	case n < 38 && len(h.intents) > 0:
		h.advanceIntent()
	default:
		h.try(h.command())
	}
}

func (h *history) prepare() {
	keys := kv.NewOverlay(h.m.Publish().Keyspace(&h.rows, 0))
	for range 3 {
		_, writes := kv.Exec(keys, h.command(), h.now)
		keys.Apply(writes)
	}
	h.seq++
	step := txn.Step{Kind: txn.Prepare, ID: txn.ID{Seq: 1}, Stamp: h.now}
	step.ID.Lane.Origin = h.seq
	for _, w := range keys.Writes() {
		step.Ops = append(step.Ops, txn.Op{Key: kv.Key{DB: w.DB, Name: string(w.Key)}, Write: &w})
	}
	if len(step.Ops) > 0 {
		h.send(machine.StepBatch(&step, false))
		h.intents = append(h.intents, step.ID)
	}
}

// advanceIntent commits, applies or rolls back the oldest intent. A rollback may follow a
// commit, as after the recovery of a group that has lost the decision.
func (h *history) advanceIntent() {
	step := txn.Step{Kind: txn.Apply, ID: h.intents[0], Stamp: h.now}
	if h.IntN(4) == 0 {
		step.Kind = txn.Rollback
	} else if !slices.Contains(h.committed, step.ID.String()) {
		h.committed = append(h.committed, step.ID.String())
		return
	}
	h.send(machine.StepBatch(&step, false))
	h.intents = h.intents[1:]
}

func TestEachPointEqualsAFullExport(t *testing.T) {
	var flushes, intents int
	met := func() bool { return flushes > 0 && intents > 0 }
	for seed := range (testsize.Seeds{Least: testsize.Pick(1, 6), Most: 6}).Until(met) {
		h := &history{replica: newReplica(t), Rand: rand.New(rand.NewPCG(seed, 1))}
		h.m.Step(&h.rows, machine.EncodeUpgrade(h.now, version.Latest))
		var older *Pin
		var olderTally Tally
		merged := savedKeys{}
		for point := range 50 {
			for range h.IntN(1 << h.IntN(7)) {
				h.step()
			}
			p := h.pin(h.committed...)
			keys, tally := changes(t, p, older, 1<<h.IntN(12), h.IntN(4) == 0)
			maps.DeleteFunc(merged, func(key kv.Key, _ []Record) bool { return tally.Replaced.Has(0, key.DB) })
			maps.Copy(merged, keys)
			got, want := merged.at(p.View.Clock()), keysIn(t, h.export(p.Source, PageBytes)).at(p.View.Clock())
			if !maps.Equal(got, want) {
				t.Fatalf("seed %d, point %d:\n got %.60q\nwant %.60q", seed, point, got, want)
			}
			tally.Inherit(olderTally, p.Source.Shards)
			if _, whole := changes(t, p, nil, 100, false); tally.Total() != whole.Total() {
				t.Fatalf("seed %d, point %d: %d keys are counted, want %d", seed, point, tally.Total(), whole.Total())
			}
			if older != nil {
				flushes += len(tally.Replaced)
			}
			intents += len(p.keys(0).Locked())
			older, olderTally = &p, tally
		}
	}
	if !met() {
		t.Errorf("the points met %d large flushes and %d keys of intents", flushes, intents)
	}
}

func TestOnlyChangesAreExported(t *testing.T) {
	r := newReplica(t)
	r.do(0, "SET same v", "SET rewritten1 v", "SET changed v", "SET gone v", "HSET h f 1")
	older := r.pin()
	r.do(0, "SET rewritten1 v", "SET changed w", "DEL gone", "HSET h f 2", "SET brief v", "DEL brief")
	keys, tally := changes(t, r.pin(), &older, PageBytes, false)
	if len(keys) != 3 || len(keys.at(0)) != 2 || tally.Total() != -1 || len(tally.Replaced) != 0 {
		t.Fatalf("exported %v with %+v", keys, tally)
	}
	const golden = "\x00\x04gone\x07deleted\x00\x00\x00\x00"
	if got := keys[kv.Key{Name: "gone"}][0].Append(nil); string(got) != golden {
		t.Errorf("the deletion is %q, want %q", got, golden)
	}
}

func TestFlushesThatReturnToTheSameSlot(t *testing.T) {
	r := newReplica(t)
	r.m.Step(&r.rows, machine.EncodeUpgrade(r.now, version.Latest))
	r.do(0, "SET flushed v")
	older := r.pin()
	for flushes := 0; flushes == 0 || !r.m.Publish().Continues(older.View, 0, 0); flushes++ {
		for i := range 40 {
			r.do(0, fmt.Sprintf("SET many%d v", i))
		}
		r.apply(machine.Batch{Commands: []kv.Command{kv.FlushCommand(0, true)}})
		r.m.Step(&r.rows, machine.EncodeTick(r.now))
		if flushes > 8 {
			t.Fatal("no slot is reused")
		}
	}
	keys, tally := changes(t, r.pin(), &older, PageBytes, false)
	if len(keys) != 1 || len(keys.at(0)) != 0 || tally.Total() != -1 {
		t.Errorf("exported %v with %+v", keys, tally)
	}
}

func TestParentLostWithinAShard(t *testing.T) {
	r := newReplica(t)
	older := r.pin()
	r.do(0, "SET a v", "SET b v")
	p, never := r.pin(), func() bool { return false }
	page, err := ExportChanges(p, &Parent{older, twoScans(older.Rows, p.Rows)}, Cursor{}, 1, never)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ExportChanges(p, nil, page.Cursor, 1, never); !errors.Is(err, errParentLost) {
		t.Errorf("half a shard replaces that of the parent: %v", err)
	}
}
