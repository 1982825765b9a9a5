package txnsim

import (
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
)

// TestPacking has collections grow and shrink around the limit of packing, while the groups reach
// cluster version 7 one by one.
func TestPacking(t *testing.T) {
	want := []string{"packed key changed", "packed key unpacked", "packed key locked", "packed key moved", "packed key in an older group"}
	explore(t, fewSeeds(t), want, func(seed uint64, reached map[string]int) {
		w := newWorldAt(t, seed, reached, version.V6)
		last := map[string]placedHeader{}
		for step := range steps {
			if turn := step / 400; step%400 == 50 && turn < groups {
				w.groups[(int(seed)+turn)%groups].commit(machine.EncodeUpgrade(0, version.V7))
			}
			if len(w.processes) < 3 {
				w.spawn(pick(w, (*process).client, (*process).resizingClient, (*process).resizingClient))
			}
			w.step()
			for _, name := range collections {
				last[name] = w.notePacking(name, last[name])
			}
		}
		w.settle()
	})
}

func (p *process) resizingClient() {
	for w := p.w; ; p.idle() {
		var body []kv.Command
		for range 3 {
			list := pick(w, lists...)
			value := strings.Repeat(padding, pick(w, 1, 1, 1, 4, 24))
			body = append(body, command(pick(w, [][]any{
				{"HSET hash", w.rng.IntN(6), value}, {"HDEL hash", w.rng.IntN(6)}, {"HGETALL hash"},
				{"LPUSH", list, value}, {"RPUSH", list, value}, {"RPOP", list}, {"DEL", pick(w, collections...)},
			}...)...))
		}
		_ = p.together(body, false)
	}
}

type placedHeader struct {
	kv.Value
	group *group
}

// notePacking counts what has happened to a packed collection, and returns its present header.
func (w *world) notePacking(name string, last placedHeader) placedHeader {
	s := shard.Of([]byte(name), shards)
	g := w.serving(s)
	if g == nil {
		return last
	}
	view := g.leader.Publish()
	header, _ := view.Keyspace(&g.leader.rows, s).Get(0, []byte(name))
	switch {
	case last.Packed == nil || header.ID != last.ID:
	case header.Packed == nil:
		w.reached["packed key unpacked"]++
	case g != last.group:
		w.reached["packed key moved"]++
	case header.Revision != last.Revision:
		w.reached["packed key changed"]++
	case view.Version() < version.PackedCollections:
		w.reached["packed key in an older group"]++
	case view.Transactions().Blocks(kv.Key{Name: name}, false):
		w.reached["packed key locked"]++
	}
	return placedHeader{header, g}
}
