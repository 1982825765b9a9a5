package txnsim

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// streamEntry has the reason of a reset as its key.
type streamEntry struct{ id, event, key string }

// read executes a linearizable read. ok is false while its key is locked, or its shard is not served.
func (w *feedWorld) read(cmd kv.Command) (_ kv.Reply, ok bool) {
	s, _ := cmd.Shard(shard.Map{Shards: shards})
	g := w.serving(s)
	if g == nil {
		return kv.Reply{}, false
	}
	code, reply := g.leader.Publish().Read(&g.leader.rows, s, cmd)
	return reply, code == machine.OK
}

func (w *feedWorld) readStream(words ...any) (entries []streamEntry) {
	reply, _ := w.read(onStream(words...))
	for _, item := range reply.Items {
		fields := item.Items[1].Items
		entries = append(entries, streamEntry{string(item.Items[0].Data), string(fields[1].Data), string(fields[3].Data)})
	}
	return entries
}

// observer reads each entry at once, and compares it with the events that the oracle has committed.
type observer struct {
	after   string
	started bool
	// positions has, by key, how many of its events the stream may have passed. A reset may stand for any number.
	positions map[string][]int
}

func (w *feedWorld) observe() {
	o := &w.observer
	for _, e := range w.readStream("XRANGE changes", "("+o.after, "+") {
		o.after = e.id
		switch {
		case e.event == "reset" && o.started && !w.rough:
			w.fail("RESET", "elections, moves and late messages have caused the reset %s", e.key)
		case e.event == "reset":
			w.reached["reset "+e.key]++
			o.reset(w)
		default:
			w.reached["entry "+e.event]++
			o.event(w, e)
		}
	}
}

func (o *observer) reset(w *feedWorld) {
	for _, key := range followed {
		var next []int
		for n := o.least(key); n <= len(w.oracle.events[kv.Key{Name: key}]); n++ {
			next = append(next, n)
		}
		o.positions[key] = next
	}
}

func (o *observer) least(key string) int {
	if len(o.positions[key]) == 0 {
		return 0
	}
	return o.positions[key][0]
}

func (o *observer) event(w *feedWorld, e streamEntry) {
	if w.lossy {
		return
	}
	committed := w.oracle.events[kv.Key{Name: e.key}]
	var next []int
	for _, n := range o.positions[e.key] {
		if n < len(committed) && committed[n].String() == e.event {
			next = append(next, n+1)
		}
	}
	if len(next) == 0 {
		w.fail("ORDER", "%v is not the next of %v after %v", e, committed, o.positions[e.key])
	}
	o.positions[e.key] = next
}

func (o *observer) checkComplete(w *feedWorld) {
	for _, key := range followed {
		if committed := w.oracle.events[kv.Key{Name: key}]; !w.lossy && !slices.Contains(o.positions[key], len(committed)) {
			w.fail("MISSING", "no entry and no reset for the events of %s after %v: %v", key, o.positions[key], committed)
		}
	}
}

// reader keeps a copy as the manual says, one read at a time.
type reader struct {
	after  string
	unread []string // keys
	copied map[string]string
}

func readOf(key string) kv.Command {
	switch {
	case slices.Contains(counters, key):
		return command("GET", key)
	case slices.Contains(lists, key):
		return command("LRANGE", key, "0 -1")
	}
	return command("HGETALL", key)
}

// step says whether the reader may have more to do.
func (r *reader) step(w *feedWorld) bool {
	if len(r.unread) > 0 {
		cmd := readOf(r.unread[0])
		if reply, ok := w.read(cmd); ok {
			if !w.lossy { // The oracle has committed all that the stream tells of.
				w.compare("READ", cmd, reply, 1)
			}
			r.copied[r.unread[0]] = string(reply.Append(nil))
			r.unread = r.unread[1:]
		}
		return true
	}
	entries := w.readStream("XRANGE changes", "("+r.after, "+ COUNT", pick(w.world, 1, 50))
	for _, e := range entries {
		if e.event == "reset" {
			r.after = w.readStream("XREVRANGE changes + - COUNT 1")[0].id
			r.unread = slices.Clone(followed)
			r.copied = map[string]string{}
			break
		}
		if r.copied == nil {
			w.fail("COPY", "the stream begins with %v", e)
		}
		r.after = e.id
		if !slices.Contains(r.unread, e.key) {
			r.unread = append(r.unread, e.key)
		}
	}
	return len(entries) > 0
}

func (r *reader) checkCopy(w *feedWorld) {
	for r.step(w) {
	}
	want := map[string]string{}
	for _, key := range followed {
		reply, _ := w.read(readOf(key))
		want[key] = string(reply.Append(nil))
	}
	if !maps.Equal(r.copied, want) {
		w.fail("COPY", "a reader has %.80q, not %.80q", r.copied, want)
	}
}

type frozenCopy struct {
	gid   shard.GID
	shard shard.ID
	held  migrate.Shard
}

// feedRowsOf calls fn for the rows of feeds in a group's copy of a shard, with their kinds.
func feedRowsOf(g *group, s shard.ID, fn func(kind byte, row, value []byte)) {
	const kindAt = 11
	rowsOf(g.leader, 'o', s, func(row, value []byte) { fn(row[kindAt], row, value) })
}

// checkRows requires that frozen shards stay as they are, and that no outbox outgrows its feed's size.
func (w *feedWorld) checkRows() {
	const blockBytes = 200 // more than a block takes here
	for _, g := range w.groups {
		for s := range shard.ID(shards) {
			held := g.leader.Publish().Shard(s)
			var text []byte
			bytes := map[string]int64{} // by feed
			feedRowsOf(g, s, func(kind byte, row, value []byte) {
				if held.Status == migrate.BePulling {
					text = fmt.Appendf(text, "%x %x ", row, value)
				}
				if kind == 'b' {
					bytes[string(row[:len(row)-8])] += int64(len(row) + len(value))
				}
				if held.Status == migrate.Pulling || held.Status == migrate.GCing {
					w.reached[map[byte]string{'b': "blocks moved", 'm': "marks moved"}[kind]]++
				}
			})
			for n := range maps.Values(bytes) {
				if held.Status.Serves() && n > w.lists[0].Feeds[0].Size+blockBytes {
					w.fail("BOUND", "an outbox of shard %d has %d bytes", s, n)
				}
			}
			key := frozenCopy{g.gid, s, held}
			before, seen := w.frozen[key]
			if seen && before != string(text) {
				w.fail("FROZEN", "group %d has changed the frozen shard %d", g.gid, s)
			}
			w.frozen[key] = string(text)
			if !seen && held.Status == migrate.BePulling { // By chance, a late trim seldom comes just then.
				mark := feed.Run{Shard: s, Position: feed.Position{Epoch: math.MaxInt64}}
				g.commit(machine.EncodeRelayed(0, feed.Delivery{ID: w.lists[0].Feeds[0].ID, Runs: []feed.Run{mark}}))
			}
		}
	}
}

func (w *feedWorld) checkNoRows(kinds string) {
	for s := range shard.ID(shards) {
		feedRowsOf(w.serving(s), s, func(kind byte, _, _ []byte) {
			if slices.Contains([]byte(kinds), kind) {
				w.fail("BOUND", "shard %d keeps a row %q", s, kind)
			}
		})
	}
}
