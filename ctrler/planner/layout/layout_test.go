package layout

import (
	"bytes"
	"reflect"
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

var sample = Decision{
	Layout: Layout{
		Num: 7, Groups: map[shard.GID][]string{0: {"a", "b", "c"}, 1001: {"b", "c", "d"}},
		Hosts: map[string]Host{
			"a": {ID: "1", Zone: "eu", Weight: 0.5, Auto: true, MaxReplicas: 8, Seed: true},
			"b": {ID: "2", Weight: 1, Roles: []shard.GID{0, 1001}},
		},
		Draining: []string{"a"}, Lost: []string{"b"}, Leaving: []shard.GID{1001}, Retired: []shard.GID{1002}, Paused: true, ByTraffic: true,
		Together: [][]shard.ID{{1, 300}, {2, 5, 7}},
	},
	Config: 3, Moves: []Move{{5, 1001}}, Leave: []shard.GID{1003}, Remove: []string{"9"}, Adopt: true,
}

func FuzzDecision(f *testing.F) {
	body := sample.Append(nil)[2:]
	if got := ReadDecision(wire.NewReader(body)); !reflect.DeepEqual(got, sample) {
		f.Fatalf("read back %+v", got)
	}
	f.Add(body)
	f.Fuzz(func(t *testing.T, b []byte) {
		r := wire.NewReader(b)
		if d := ReadDecision(r); r.Close() == nil {
			if once := d.Append(nil); !bytes.Equal(ReadDecision(wire.NewReader(once[2:])).Append(nil), once) {
				t.Errorf("%+v changes when it is read again", d)
			}
		}
	})
}

func TestDispose(t *testing.T) {
	type question struct {
		Layout
		Replica
		m *Membership
	}
	for _, c := range []struct {
		name   string
		change func(*question)
		want   Disposal
	}{
		{"confirmed twice", func(*question) {}, Delete},
		{"confirmed once", func(q *question) { q.Closed = false }, Close},
		{"no leader", func(q *question) { q.m = nil }, Keep},
		{"assigned", func(q *question) { q.Host = "b" }, Keep},
		{"no layout yet", func(q *question) { q.Layout = Layout{} }, Keep},
		{"still a non-voter", func(q *question) { q.m.Servers = append(q.m.Servers, Server{"a/1", "a", false}) }, Keep},
		{"its successor does not vote", func(q *question) { q.m.Servers[2].Voter = false }, Keep},
		{"another group answers", func(q *question) { q.m.GID = 1 }, Keep},
		{"a leader of an old epoch", func(q *question) { q.m.Epoch = 1 }, Keep},
		{"a leader from before a recovery", func(q *question) { q.m.Generation = 4 }, Keep},
		{"its epoch has ended", func(q *question) { q.m.Epoch, q.m.Generation = 3, 0 }, Delete},
		{"a pinned group is complete", func(q *question) { delete(q.Groups, 1001) }, Delete},
		{"a pinned group lacks votes", func(q *question) { delete(q.Groups, 1001); q.m.Voters = 5 }, Keep},
		{"a pinned group's count is unknown", func(q *question) { delete(q.Groups, 1001); q.m.Voters = 0 }, Keep},
		{"retired", func(q *question) { q.GID, q.m = 1002, nil }, Delete},
	} {
		q := question{
			sample.Layout.Clone(), Replica{Host: "a", GID: 1001, Server: "a/1", Epoch: 2, Generation: 5, Closed: true},
			&Membership{GID: 1001, Epoch: 2, Generation: 5, Voters: 3, Servers: []Server{{"b/1", "b", true}, {"c/1", "c", true}, {"d/1", "d", true}}},
		}
		c.change(&q)
		if got := q.Dispose(q.Replica, q.m); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}
