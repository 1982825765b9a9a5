package machine_test

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"shardkv/group/machine"
	"shardkv/migrate"
)

// If this fails, a comparison reads all that has left and is not yet swept, at its slow rate,
// or skips rows of the shard's next copy with it.
func TestHasherSkipsWhatLeft(t *testing.T) {
	const keys, size = 100, 10_000
	g, other := oneShard(1), oneShard(2)
	give := func(num uint64, from, to *group) {
		for _, g := range []*group{from, to} {
			g.step(machine.EncodeConfigs(1000, oneShardConfig(num, to.config.GID)))
		}
		lost := migrate.Lost{Num: num, Epoch: 1, Shards: from.freeze(1000)}
		to.step(machine.EncodeChunks(1000, machine.AppendChunks(nil, from.chunks(t, migrate.Place{Cursor: to.machine.Pending()[0].Cursor}, 2*keys*size))))
		from.step(machine.EncodeDrop(1000, lost))
		to.step(machine.EncodeServed(1000, lost))
	}
	hash := func() (bytes int, sums []machine.Sum) {
		h := machine.NewHasher(g.machine.Publish(), 0, 0, machine.Part{})
		bytes, _ = h.Step(g.rows, math.MaxInt)
		return bytes, h.Sums()
	}
	for _, g := range []*group{g, other} {
		g.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1)))
	}
	for i := range keys {
		g.set(t, i, fmt.Append(nil, i), make([]byte, size))
	}
	give(2, g, other)
	give(3, other, g)
	if len(machine.Garbage(g.rows, g.machine.Publish())) == 0 {
		t.Fatal("nothing has left")
	}
	bytes, sums := hash()
	if bytes > keys*size*5/4 || !slices.ContainsFunc(sums, func(s machine.Sum) bool { return s.Keys == keys && s.Lanes == keys }) {
		t.Errorf("%d bytes read for %+v, want %d keys of %d bytes", bytes, sums, keys, size)
	}
}
