package machine_test

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/cache"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// Replicas of release 0.6.0 apply the same log, and a restart replays what that release
// logged. The expected sums are what it computes: never change them. With -v the test
// prints the replies.
func TestVersion6IsUnchanged(t *testing.T) { replayLogs(t, version.V6) }

// setCaches reads the number of the settings, and the sizes of the databases 0 and 3.
func (r *replay) setCaches(line string) string {
	num, line := cutNumber(line)
	caches := settings.Caches{Num: num}
	for _, db := range []uint8{0, 3} {
		var size uint64
		size, line = cutNumber(line)
		if size > 0 {
			caches.List = append(caches.List, settings.Cache{DB: db, Size: int64(size), Volatile: db == 3})
		}
	}
	return r.apply(machine.EncodeCaches(r.clock, caches))
}

func (r *replay) evictEntry(line string) []byte {
	db, keys := cutNumber(line)
	view := r.machine.Publish()
	var victims []cache.Victim
	for _, key := range expandWords(keys, r.random) {
		value, _ := view.Keyspace(r.rows, view.Config().Map().Of(key)).Get(uint8(db), key)
		victims = append(victims, cache.VictimOf(key, value))
	}
	return machine.EncodeEvict(r.clock, uint8(db), r.clock-1, victims)
}

// carry begins a transaction whose step carries commands.
func (r *replay) carry(line string) string {
	kind, commands, _ := strings.Cut(line, " ")
	r.txn = txn.ID{Lane: shard.Lane{Origin: 4}, Seq: r.seq}
	step := txn.Step{Kind: txn.Prepare, Execution: &txn.Execution{Commands: r.batch(commands).Commands}}
	if kind == "commit" {
		step.Kind = txn.Commit
		step.Participants = []shard.ID{0}
	}
	return r.send(step)
}

func (r *replay) doCovering(line string) string {
	r.covered = []shard.ID{0, 1, 2}
	defer func() { r.covered = nil }()
	return r.do(line)
}

// sumHash adds the hash by which replicas compare shard 0.
func (r *replay) sumHash() string {
	h := machine.NewHasher(r.machine.Publish(), 0, 0, machine.Part{})
	for done := false; !done; {
		_, done = h.Step(r.rows, 10_000)
	}
	hash := fmt.Sprintf("%x", h.Sums()[0].Hash)
	fmt.Fprint(r.sum, hash)
	return hash
}
