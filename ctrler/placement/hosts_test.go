package placement

import (
	"reflect"
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/version"
)

func TestHostsAreMergedAndKept(t *testing.T) {
	r := newReplica(t, 4, Balanced)
	first := Hosts{map[shard.GID]int{0: 5, 1: 5}, map[string]bool{"a": true}}
	if r.step(t, first).Refused == nil {
		t.Fatal("accepted at version 1")
	}
	for _, c := range []Command{Upgrade{version.V2}, first, Hosts{map[shard.GID]int{1: 1}, map[string]bool{"b": true}}} {
		r.step(t, c)
	}
	r.create(t, 1)
	loaded, err := Load(r.rows)
	if err != nil {
		t.Fatal(err)
	}
	want := Hosts{map[shard.GID]int{0: 5, 1: 1}, map[string]bool{"a": true, "b": true}}
	for _, s := range []*State{r.state, loaded} {
		if !reflect.DeepEqual(s.Hosts(), want) {
			t.Errorf("got %v, want %v", s.Hosts(), want)
		}
	}
}
