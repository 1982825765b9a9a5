package txnsim

import (
	"fmt"
	"slices"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/txn"
)

// At every step of a transaction in parts, each group loses its last entries or all its data.
// The coordinator goes on or dies. Each key must then be as before, as after, or gone with its
// group. The same holds for a backup that lacks the decision.
func TestLossOfDataTearsNoKey(t *testing.T) {
	for _, body := range [][]string{
		{"RENAME queue done"},
		{"COPY queue {done}copy", "COPY hash done REPLACE", "LPOP queue"},
		{"SORT queue STORE done", "HSET hash 1 x 3 x 5 x 7 x 9 x", "RPOP queue 5"},
	} {
		if torn := tornByLosses(t, body); torn != "" {
			t.Errorf("%q: %s", body, torn)
		}
	}
}

// loss is what a group loses, once so many entries of a transaction are logged anywhere.
type loss struct {
	after, group, entries int
	coordinator           bool
}

const allEntries = -1

// tornByLosses describes the first loss that tears a key, or returns "".
func tornByLosses(t *testing.T, body []string) string {
	for after := 1; ; after += testsize.Pick(5, 1) {
		for group := range groups {
			for i, entries := range []int{1, 2, 3, 5, 8, 13, allEntries, allEntries} {
				l := loss{after, group, entries, (after+i)%2 == 0}
				torn, reached := l.run(newWorld(t, uint64(after), map[string]int{}), body)
				if !reached {
					return ""
				}
				if len(torn) > 0 {
					return fmt.Sprintf("%+v tears %q", l, torn)
				}
			}
		}
	}
}

func (l loss) run(w *world, body []string) (torn []string, reached bool) {
	w.faults, w.lossy = 0, true
	g := w.groups[l.group]
	empty := len(g.log)
	setup := []string{"RPUSH queue 9 8 7 6 5 4 3 2 1", "SADD done a b", "HSET hash 1 a 3 b 5 c 7 d 9 e"}
	w.spawnBody(setup, 0)
	w.finishProcesses()
	before, after := modelOf(setup), modelOf(append(setup, body...))

	filled, end := len(g.log), w.entries()+l.after
	w.spawnBody(body, 400)
	for w.entries() < end {
		if len(w.processes) == 0 {
			return nil, false
		}
		w.resume(w.processes[0])
	}
	torn = w.keysUnlike(false, before, after)

	if l.entries == allEntries {
		g.truncate(empty)
	} else {
		g.truncate(max(len(g.log)-l.entries, filled))
	}
	if l.coordinator && len(w.processes) > 0 {
		w.processes[0].stop()
	}
	w.finishProcesses()
	torn = append(torn, w.keysUnlike(true, before, after, modelOf(nil))...)
	w.recoverAll()
	return append(torn, w.keysUnlike(false, before, after, modelOf(nil))...), true
}

// spawnBody starts one attempt, of which the oracle knows nothing.
func (w *world) spawnBody(lines []string, partWeight int) {
	w.spawn(func(p *process) {
		p.id.Seq++
		a := txn.Begin(p, txn.Owner{Origin: p.id.Lane.Origin}, txn.Plan{PartWeight: partWeight}, nil)
		for _, line := range lines {
			a.Run(nil, func(tx *txn.Tx) (kv.Reply, error) { return tx.Exec(command(line)) })
		}
		_ = p.end(a) // a loss may fail it
	})
}

func (w *world) entries() (n int) {
	for _, g := range w.groups {
		n += len(g.log)
	}
	return n
}

// truncate makes a group go on from the first entries of its log, as a lagging survivor does.
func (g *group) truncate(entries int) {
	kept := g.log[:entries]
	*g = group{w: g.w, gid: g.gid, leader: new(replica), follower: new(replica)}
	g.restart(g.leader)
	g.restart(g.follower)
	for _, entry := range kept {
		g.commit(entry)
	}
}

func modelOf(lines []string) kv.View {
	keys := kv.NewOverlay(nil)
	for _, line := range lines {
		_, writes := kv.Exec(keys, command(line), 1)
		keys.Apply(writes)
	}
	return keys
}

// keysUnlike reads the keys as a backup does, and returns those that match none of the models.
func (w *world) keysUnlike(decided bool, models ...kv.View) (names []string) {
	for _, name := range append([]string{"{done}copy"}, collections...) {
		key := []byte(name)
		s := shard.Of(key, shards)
		r := w.serving(s).leader
		got := contentOf(r.Publish().CommittedKeys(&r.rows, s, func(txn.ID) bool { return decided }), key)
		if !slices.ContainsFunc(models, func(model kv.View) bool { return contentOf(model, key) == got }) {
			names = append(names, name)
		}
	}
	return names
}

func contentOf(keys kv.View, key []byte) string {
	header, _ := keys.Get(0, key)
	text := fmt.Sprint(header.Type, header.Len, kv.IsTorn(keys, 0, key, header))
	kv.DumpFrom(keys, 0, key, header, nil, func(item [][]byte) bool {
		text += fmt.Sprintf("%q", item)
		return true
	})
	return text
}
