package traffic

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/membership"
	"shardkv/node/api"
	"shardkv/node/peers/topology"
)

// fakeNet connects services. A node without one never answers.
type fakeNet struct {
	self     string
	handlers map[string]transport.Handler
}

func (n fakeNet) Handle(k transport.Kind, h transport.Handler) { n.handlers[fmt.Sprint(n.self, k)] = h }

func (n fakeNet) Ask(ctx context.Context, node string, k transport.Kind, req []byte) ([]byte, error) {
	if h := n.handlers[fmt.Sprint(node, k)]; h != nil {
		return h(ctx, n.self, req)
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestReportsAddUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := &topology.Table{Config: shard.Config{Owners: testOwners}, Nodes: map[string]topology.Node{}}
		for _, name := range []string{"a", "b", "hung", "dead"} {
			table.Nodes[name] = topology.Node{Member: membership.Member{Name: name, Alive: name != "dead"}}
		}
		var s *Service
		handlers := map[string]transport.Handler{}
		for i, name := range []string{"a", "b"} {
			tr := newTracker()
			go tr.Run(t.Context())
			s = NewService(name, tr, fakeNet{name, handlers}, func() *topology.Table { return table }, noSets)
			for range 300 {
				tr.Record(2, 1, []byte("\xff"), false)
				tr.Record(0, 0, []byte(name), true)
			}
			tr.Observe(90-80*i, time.Duration(1+99*i)*time.Millisecond)
		}
		<-time.After(1500 * time.Millisecond)
		got := s.Traffic(t.Context(), true)
		want := []api.HotKey{
			{Key: "\xff", DB: 1, Shard: 2, GID: 2, Rates: api.Rates{Reads: 400}, Spread: true},
			{Key: "a", GID: 1, Rates: api.Rates{Writes: 200}},
			{Key: "b", GID: 1, Rates: api.Rates{Writes: 200}},
		}
		if !slices.Equal(got.Keys, want) || got.Shards[0].Writes != 400 || got.Nodes["a"].Sum() != 400 || !slices.Equal(got.Unanswered, []string{"hung"}) {
			t.Errorf("%+v", got)
		}
		if p := got.History[0]; p.Sum() != 1200 || p.P50 < 0.0008 || p.P50 > 0.0012 || p.P99 < 0.08 || p.P99 > 0.12 {
			t.Errorf("history %+v", got.History)
		}
	})
}

func TestAdvice(t *testing.T) {
	owners := []shard.GID{1, 1, 1, 2, 3}
	for want, reads := range map[string][]float64{
		"Group 1 carries 100% of the load. To bring the busiest group down to 33%, run: [{0 1 2} {1 1 3}]": {500, 500, 500, 0, 0},
		"down to 45%, run: [{1 1 3}]":                             {900, 600, 0, 400, 100},
		"Shard 1 alone has 90%, so no move would even it out. []": {0, 900, 0, 50, 50},
		"none: even": {200, 200, 200, 500, 500},
		"none: idle": {20, 20, 20, 0, 0},
	} {
		load, shards := map[shard.GID]float64{}, []counts{}
		for id, n := range reads {
			load[owners[id]] += n
			shards = append(shards, counts{Reads: n})
		}
		a := advise(load, shards, owners, nil)
		if (a == nil) != strings.HasPrefix(want, "none") || a != nil && !strings.HasSuffix(fmt.Sprint(a.Text, " ", a.Moves), want) {
			t.Errorf("%v: got %+v, want %s", reads, a, want)
		}
	}
}

func noSets() [][]shard.ID { return nil }

func TestAdvicePartsNoSet(t *testing.T) {
	shards := []counts{{Writes: 500}, {Writes: 500}, {Writes: 100}, {}}
	a := advise(map[shard.GID]float64{1: 1100, 2: 0}, shards, []shard.GID{1, 1, 1, 2}, [][]shard.ID{{0, 1}})
	if len(a.Moves) != 1 || a.Moves[0].Shard != 2 {
		t.Errorf("the advice is %+v", a)
	}
}
