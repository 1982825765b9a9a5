package machine_test

import (
	"math"
	"testing"

	"shardkv/group/machine"
	"shardkv/migrate"
)

// If this fails, a comparison reads all that has left and is not yet swept, at its slow rate.
func TestHasherSkipsWhatLeft(t *testing.T) {
	g := oneShard(1)
	g.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1)))
	g.set(t, 1, []byte("key"), make([]byte, 1000))
	read := func() int {
		bytes, done := machine.NewHasher(g.machine.Publish(), 0, 0, machine.Part{}).Step(g.rows, math.MaxInt)
		if !done {
			t.Fatal("not done")
		}
		return bytes
	}
	if n := read(); n < 1000 {
		t.Errorf("%d bytes of a shard that is served", n)
	}
	g.step(machine.EncodeConfigs(1000, oneShardConfig(2, 2)))
	g.step(machine.EncodeDrop(1000, migrate.Lost{Num: 2, Epoch: 1, Shards: g.freeze(1000)}))
	if len(machine.Garbage(g.rows, g.machine.Publish())) == 0 {
		t.Fatal("nothing has left")
	}
	if n := read(); n != 0 {
		t.Errorf("%d bytes of a shard that left", n)
	}
}
