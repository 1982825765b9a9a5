package events

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"shardkv/internal/diag"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/membership"
	"shardkv/node/peers/topology"
)

func TestHistoriesAgreeAndAreBounded(t *testing.T) {
	all := []diag.Event{{Time: time.Unix(1, 0), Kind: diag.Rebuild}}
	for i := range 3 * perKind {
		all = append(all, diag.Event{Time: time.Unix(int64(2+i), 0), Kind: diag.Flush})
	}
	var inOrder, shuffled history
	inOrder.merge(all...)
	for _, i := range rand.Perm(len(all)) {
		shuffled.merge(all[i], all[i])
	}
	want := slices.Concat(all[:1], all[1+2*perKind:])
	if !slices.Equal(inOrder.since(time.Time{}), want) || !slices.Equal(shuffled.since(time.Time{}), want) {
		t.Error("a history does not hold the rare event and the newest frequent ones")
	}
	if shuffled.merge(all...) {
		t.Error("old events count as news, so nodes would save without end")
	}
}

func tableOf(leader string, alive map[string]bool) *topology.Table {
	t := &topology.Table{Nodes: map[string]topology.Node{}, Leaders: map[shard.GID]string{0: leader}}
	for name, up := range alive {
		t.Nodes[name] = topology.Node{Member: membership.Member{Name: name, Alive: up}}
	}
	return t
}

func TestHostsAreReportedOnce(t *testing.T) {
	s := New("b")
	w := NewWatcher(s, "b")
	observe := func(leader string, a, c bool) {
		for range 2 {
			w.Observe(tableOf(leader, map[string]bool{"a": a, "b": true, "c": c}), version.Latest)
		}
	}
	observe("a", true, true)
	observe("", false, true) // The leader dies, and this node notices before it is elected.
	observe("b", false, true)
	observe("", false, false)
	w.ledAt = w.ledAt.Add(-leaderlessAfter)
	observe("", false, false)
	observe("b", true, false)

	var got []string
	for _, e := range s.history.since(time.Time{}) {
		got = append(got, e.Text)
	}
	if fmt.Sprintf("%q", got) != `["a is down" "c is down, as seen from b" "a is up again"]` {
		t.Errorf("%q", got)
	}
}

func TestRepetitionsPushNothingOut(t *testing.T) {
	s := New("b")
	s.history.merge(diag.Event{Time: time.Now().Add(time.Hour), Kind: diag.Host, Node: "a", Down: "c"})
	s.history.merge(diag.Event{Time: time.Now().Add(time.Hour), Kind: diag.Admin, Node: "b", Text: "pause"})
	w := NewWatcher(s, "b")
	for range 10 {
		w.Observe(tableOf("b", map[string]bool{"b": true, "c": true}), version.Latest)
	}
	for _, text := range []string{"pause", "pause", "resume", "pause", "pause"} {
		s.Record(diag.Event{Kind: diag.Admin, Text: text})
	}
	if events := s.history.since(time.Time{}); len(events) != 3+3 {
		t.Errorf("%v", events)
	}
}
