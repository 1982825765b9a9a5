package group

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/group/consistency"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

var whole machine.Part

// newCompared is three replicas of group 1, compared all the time, that hold n
// keys.
func newCompared(t *testing.T, n int) (w *world, passes *atomic.Int64) {
	w, passes = newWorld(t, "a", "b", "c"), new(atomic.Int64)
	w.compare = Compare{Every: 50 * time.Millisecond, Passed: func() { passes.Add(1) }}
	w.openAll(1)
	w.config(all(1)...)
	for i := range n {
		w.do(1, 1, "SET", fmt.Sprint("k", i), fmt.Sprint("v", i))
	}
	return w, passes
}

// lose takes a key out of one replica behind the group's back. It first waits for the key,
// since a follower need not be in the majority that has acknowledged it.
func (w *world) lose(g *Group, key string) shard.ID {
	w.t.Helper()
	s := shard.Of([]byte(key), testShards)
	var row []byte
	w.await("row of "+key, func() bool {
		_, view, _ := g.Published()
		row = storedRow(g, s, key)
		return row != nil && view.Shard(s).Birth != 0
	})
	n, _, err := g.store.DeletePrefixes([][]byte{row}, nil, 1)
	if must(w.t, err); n != 1 {
		w.t.Fatalf("%s is not there", key)
	}
	return s
}

// storedRow returns the name of a key's row in a replica's store, or nil.
func storedRow(g *Group, s shard.ID, key string) (found []byte) {
	prefix := fmt.Appendf(nil, "d%c%c", byte(s>>8), byte(s))
	v := g.store.View()
	defer v.Close()
	v.Scan(prefix, prefix, func(row, _ []byte) bool {
		if strings.HasSuffix(string(row), key) {
			found = slices.Clone(row)
		}
		return found == nil
	})
	return found
}

func (w *world) follower(gid shard.GID) *Group {
	leader := w.leader(gid)
	for _, s := range w.servers() {
		if g := w.group(gid, s); g != nil && g != leader {
			return g
		}
	}
	w.t.Fatal("no follower")
	return nil
}

// differs waits until a replica ends because it differs in that shard; no other
// one may.
func (w *world) differs(g *Group, s shard.ID) {
	w.t.Helper()
	select {
	case err := <-g.Failed():
		var d *DiffersError
		if !errors.As(err, &d) || d.Shard != s || d.Index == 0 {
			w.t.Fatalf("it ended with %v, not for shard %d", err, s)
		}
	case <-time.After(waitBound):
		w.t.Fatal("a wrong replica goes on")
	}
	for _, server := range w.servers() {
		if other := w.group(1, server); other != nil && other != g && other.fault.Load() != nil {
			w.t.Errorf("%s ended too", server)
		}
	}
	if _, _, err := g.view(); !errors.Is(err, ErrClosed) {
		w.t.Errorf("a condemned replica answers: %v", err)
	}
}

func TestWrongFollowerEnds(t *testing.T) {
	t.Parallel()
	w, passes := newCompared(t, 40)
	w.await("a pass", func() bool { return passes.Load() > 1 })
	g := w.follower(1)
	w.differs(g, w.lose(g, "k7"))
	w.down(g)
	if got := w.do(1, 1, "GET", "k7"); string(got.Data) != "v7" {
		t.Errorf("k7 is %q", got.Data)
	}
}

// A leader that is the odd one answers nothing from the moment it knows, and
// the others elect.
func TestWrongLeaderEnds(t *testing.T) {
	t.Parallel()
	w, passes := newCompared(t, 40)
	w.await("a pass", func() bool { return passes.Load() > 1 })
	g := w.leader(1)
	s := w.lose(g, "k7")
	w.await("verdict", func() bool { return g.fault.Load() != nil })
	get, err := kv.Parse([][]byte{[]byte("GET"), []byte("k7")})
	must(t, err)
	if replies, err := g.Read(t.Context(), []Read{{s, get}}); err == nil {
		t.Errorf("a condemned leader reads %+v", replies)
	}
	if replies, err := g.Execute(t.Context(), nil); !errors.Is(err, ErrClosed) {
		t.Errorf("a condemned leader executes: %v, %v", replies, err)
	}
	w.differs(g, s)
	w.await("end of its leadership", func() bool { return !g.Raft().Ready })
	w.down(g)
	if got := w.do(1, 1, "GET", "k7"); string(got.Data) != "v7" {
		t.Errorf("k7 is %q", got.Data)
	}
}

// Of two that differ none is ended, and it is said; a third decides.
func TestTwoThatDiffer(t *testing.T) {
	t.Parallel()
	w, _ := newCompared(t, 40)
	third := w.follower(1)
	w.down(third)
	g := w.follower(1)
	s := w.lose(g, "k7")
	w.await("line", func() bool {
		told := strings.Join(w.leader(1).Problems(), "\n") // who loses the lead forgets them
		return strings.Contains(told, fmt.Sprintf("in shard %d (", s)) && strings.Contains(told, "start its other voters")
	})
	for _, server := range w.servers() {
		if r := w.group(1, server); r != nil && r.fault.Load() != nil {
			t.Fatal("one of two was ended")
		}
	}
	w.open(1, third.ServerID()[:32])
	w.differs(g, s)
	w.await("silence", func() bool { return w.leader(1).Problems() == nil })
}

// One comparison alone costs no replica.
func TestFaultThatGoesAway(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a", "b", "c")
	var passes, spoiled, twice atomic.Int64
	w.compare = Compare{Every: 50 * time.Millisecond, Passed: func() { passes.Add(1) }, Differed: func() { twice.Add(1) }}
	w.spoil = func(server string, list []ShardHash) {
		for i, h := range list {
			if server == w.servers()[1] && h.Shard == 3 && len(list) > 1 { // the second look is at one shard
				list[i].Hash = "ff"
				spoiled.Add(1)
			}
		}
	}
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "v")
	w.await("passes", func() bool { return spoiled.Load() > 1 && passes.Load() > 1 })
	for _, s := range w.servers() {
		if g := w.group(1, s); g.fault.Load() != nil || len(g.Problems()) > 0 {
			t.Errorf("%s: %v, %v", s, g.fault.Load(), g.Problems())
		}
	}
	if twice.Load() > 0 {
		t.Errorf("%d differences are counted", twice.Load())
	}
}

// The spans of a pass cover every key and lane once, however the shards are cut.
func TestSpansCoverAll(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	for i := range 200 {
		w.do(1, uint32(i%7), "SET", fmt.Sprint("k", i), "v")
	}
	g := w.leader(1)
	count := func(spans []consistency.Span) (keys, lanes int) {
		for _, s := range spans {
			pin, index, err := g.Pin()
			must(t, err)
			list, err := g.hashes(t.Context(), pin, index, Span(s), func(int, time.Duration, <-chan struct{}) {})
			must(t, err)
			for _, h := range list {
				keys, lanes = keys+h.Keys, lanes+h.Lanes
			}
		}
		return keys, lanes
	}
	_, lanes := count([]consistency.Span{{Last: testShards - 1}})
	for _, size := range []int64{0, 1, consistency.SpanBytes / 3, consistency.SpanBytes, consistency.SpanBytes + 1, 5*consistency.SpanBytes + 7} {
		checker := consistency.Checker{Group: sized{checked{g}, func(s shard.ID) int64 { return size * int64(s%3) }}}
		spans := slices.Collect(checker.Spans)
		if k, l := count(spans); k != 200 || l != lanes {
			t.Errorf("shards of %d bytes: %d keys, %d lanes in %v, want 200 and %d", size, k, l, spans, lanes)
		}
		seen := map[shard.ID]bool{}
		for _, s := range spans {
			for id := s.First; id <= s.Last; id++ {
				seen[id] = true
			}
		}
		if len(seen) != testShards {
			t.Errorf("shards of %d bytes: %v", size, spans)
		}
	}
}

// A pass in which a replica was not heard says nothing of it: what was found
// stays, and it is not counted.
func TestSilentReplicaIsNoCleanPass(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a", "b", "c")
	var passes, missed atomic.Int64
	w.compare = Compare{Every: 50 * time.Millisecond, Passed: func() { passes.Add(1) }, Missed: func() { missed.Add(1) }}
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "v")
	w.await("a pass", func() bool { return passes.Load() > 0 })
	w.down(w.follower(1))
	w.await("a piece that is missed", func() bool { return missed.Load() > 0 })
	for range 20 { // a leader that loses its lead forgets what it found
		g := w.leader(1)
		term := g.Raft().Term
		g.findings.Add(3, "differs")
		before, end := passes.Load(), missed.Load()+6 // three passes at least
		w.await("passes without it", func() bool { return missed.Load() > end })
		lines := g.Problems()
		if !g.leads(term) {
			continue
		}
		if got := passes.Load(); got > before+1 { // one may have been under way
			t.Errorf("%d passes, %d before a replica was silent", got, before)
		}
		if len(lines) != 1 {
			t.Errorf("what was found is %q", lines)
		}
		return
	}
	t.Fatal("no leader stays for the length of a pass")
}

// If this fails, a leader that dies while it hands over is sound again.
func TestCondemnedLeaderTellsFirst(t *testing.T) {
	for range 3 { // a hand-over that is very fast is over before the look
		w := newWorld(t, "a", "b", "c")
		w.openAll(1)
		g := w.leader(1)
		g.failed = make(chan error) // who sends waits for the reader
		go g.quarantine(Charge{})
		var led bool
		select {
		case <-g.failed:
			led = g.Raft().Leading
		case <-time.After(waitBound):
			t.Fatal("its owner is not told")
		}
		w.await("hand-over", func() bool { return !g.Raft().Leading })
		if led {
			return
		}
	}
	t.Error("it hands over before its owner is told")
}

// A replica goes by what it said itself, twice, to the leader of this term.
func TestVerifyCharge(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "v")
	g := w.leader(1)
	var claims [2]Claim
	for i := range claims {
		pin, index, err := g.Pin()
		must(t, err)
		list, err := g.HashSpan(t.Context(), pin, index, Span{0, testShards - 1, whole})
		must(t, err)
		claims[i] = Claim{pin, index, 3, byShard(list)[3], "other"}
		w.do(1, 1, "SET", "k", fmt.Sprint(i))
	}
	good := Charge{g.Term(), claims}
	must(t, g.verifyCharge(good))
	for what, edit := range map[string]func(*Charge){
		"of another term":        func(c *Charge) { c.Term-- },
		"the same index twice":   func(c *Charge) { c.By[0] = c.By[1] },
		"the wrong way round":    func(c *Charge) { c.By[0], c.By[1] = c.By[1], c.By[0] },
		"two shards":             func(c *Charge) { c.By[0].Shard = 4 },
		"an unknown comparison":  func(c *Charge) { c.By[0].Pin = "x" },
		"another index":          func(c *Charge) { c.By[1].Index++ },
		"a hash that was not it": func(c *Charge) { c.By[1].Own = "x" },
		"no difference":          func(c *Charge) { c.By[1].Others = c.By[1].Own },
	} {
		c := good
		if edit(&c); g.verifyCharge(c) == nil {
			t.Errorf("a charge stands that is %s", what)
		}
	}
	if err := g.Condemn(t.Context(), good); err != errLeads {
		t.Errorf("a leader is told by another one: %v", err)
	}
}

// sized is a group whose shards have the sizes that a test says.
type sized struct {
	checked
	bytes func(shard.ID) int64
}

func (g sized) ShardBytes(s shard.ID) int64 { return g.bytes(s) }
