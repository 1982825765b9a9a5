package machine_test

import (
	"bytes"
	"math"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/version"
)

func groupAt(v version.Cluster) *group {
	g := oneShard(1)
	g.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1)))
	g.step(machine.EncodeUpgrade(1000, v))
	return g
}

// storedText executes a command, and returns the text with which a retry is answered.
func (g *group) storedText(t *testing.T, seq uint64, line string) string {
	c, err := kv.Parse(bytes.Fields([]byte(line)))
	if err != nil {
		t.Fatal(err)
	}
	g.execute(1, seq, 1000, c)
	return string(g.execute(1, seq, 1000, c).Replies[0].Replies[0].Data)
}

func (g *group) shardHash() [32]byte {
	h := machine.NewHasher(g.machine.Publish(), 0, 0, machine.Part{})
	h.Step(g.rows, math.MaxInt)
	return h.Sums()[0].Hash
}

// If this fails, a malformed HGETEX during an upgrade has a healthy replica rebuilt.
func TestErrorsAreStoredAsByTheOtherRelease(t *testing.T) {
	const ofFourth = "ERR wrong number of arguments"
	const ofFifth = "ERR wrong number of arguments for 'hgetex' command"
	for g, want := range map[*group]string{groupAt(version.V4): ofFourth, groupAt(version.V5): ofFifth} {
		if got := g.storedText(t, 1, "HGETEX h EX 1 FIELDS"); got != want {
			t.Errorf("version %d stores %q, want %q", g.machine.Publish().Version(), got, want)
		}
	}
}

// If this fails, rewording an error makes replicas differ, or a wrong reply goes unnoticed.
func TestHashesCoverOnlyTheCodeOfAnError(t *testing.T) {
	hashAfter := func(line string, upgrade version.Cluster) [32]byte {
		g := groupAt(version.V5)
		g.storedText(t, 1, "SET text a")
		g.storedText(t, 2, line)
		g.step(machine.EncodeUpgrade(1000, upgrade))
		return g.shardHash()
	}
	for _, c := range []struct {
		other string
		at    version.Cluster
		equal bool
	}{
		{"INCRBYFLOAT text 1", version.V5, false},
		{"INCRBYFLOAT text 1", version.V6, true},
		{"LPOP text", version.V6, false},
		{"DEL missing", version.V6, false},
	} {
		if equal := hashAfter("INCR text", c.at) == hashAfter(c.other, c.at); equal != c.equal {
			t.Errorf("INCR and %s at version %d: equal is %v", c.other, c.at, equal)
		}
	}
}
