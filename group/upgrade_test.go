package group

import (
	"errors"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/version"
)

func TestVersionSurvivesLoadAndNeverFalls(t *testing.T) {
	g := newSeeded(t)
	for _, to := range []version.Cluster{version.Latest, version.V1} {
		must(t, g.applyNext(machine.EncodeUpgrade(10, to)))
		must(t, g.load())
		if _, view, _ := g.Published(); view.Version() != version.Latest {
			t.Errorf("version %d after an entry for %d", view.Version(), to)
		}
	}
}

// A log of an earlier release is below the floor until its leader has raised it. If this fails, it is read
// by rules that no longer exist, gets an entry that its version lacks, or stays there.
func TestLogBelowTheFloor(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a")
	w.version.Store(uint32(version.Floor - 1))
	w.openAll(1)
	w.openAll(2)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "old")
	g := w.leader(1)
	_, view, _ := g.Published()
	s := shard.Of([]byte("k"), testShards)
	get := []Read{{s, command(t, "GET k")}}
	if _, err := g.Read(t.Context(), get); !errors.Is(err, consensus.ErrNotLeader) {
		t.Errorf("a read below the floor: %v", err)
	}
	if code := g.precheck(view, machine.EncodedBatch{Shard: s, Version: version.Floor}); code != machine.Unsupported {
		t.Errorf("a batch of a higher version than the log: %v", code)
	}

	w.version.Store(uint32(version.Floor))
	versionOf := func(gid shard.GID) version.Cluster { return w.leader(gid).published.Load().View.Version() }
	w.do(1, 2, "APPEND", "k", "er")
	if versionOf(1) != version.Floor {
		t.Errorf("a write was applied at version %d", versionOf(1))
	}
	if replies, err := g.Read(t.Context(), get); err != nil || string(replies[0].Reply.Data) != "older" {
		t.Errorf("a read at the floor: %v, %v", replies, err)
	}
	w.await("the version of an idle group", func() bool { return versionOf(2) == version.Floor })
}
