package machine_test

import (
	"bytes"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// coldRows counts the reads that would wait for a disk.
type coldRows struct {
	machine.Tx
	fetched map[string]bool
	waits   int
}

func (c *coldRows) Prefetch(row []byte) { c.fetched[string(row)] = true }

func (c *coldRows) wait(row []byte) {
	if !c.fetched[string(row)] {
		c.waits++
	}
	c.Prefetch(row)
}

func (c *coldRows) Get(row []byte) ([]byte, bool) {
	value, ok := c.Tx.Get(row)
	if ok { // bloom filters answer for the others
		c.wait(row)
	}
	return value, ok
}

// Scan waits only for its first row, since the next ones share its block.
func (c *coldRows) Scan(prefix, from []byte, fn func(row, value []byte) bool) {
	c.Tx.Scan(prefix, from, func(row, _ []byte) bool { c.wait(row); return false })
	c.Tx.Scan(prefix, from, fn)
}

func (c *coldRows) ScanRange(lo, hi []byte, reverse bool, fn func(row, value []byte) bool) {
	c.Tx.ScanRange(lo, hi, reverse, func(row, _ []byte) bool { c.wait(row); return false })
	c.Tx.ScanRange(lo, hi, reverse, fn)
}

func TestPrefetchCoversWhatEntriesRead(t *testing.T) {
	rows, config := &sim.Rows{}, shard.Empty(1)
	m := machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(1)})
	config.Num, config.Owners[0], config.Groups[1] = 1, 1, shard.Group{Epoch: 1}
	m.Step(rows, machine.EncodeConfigs(1, config))
	m.Step(rows, machine.EncodeUpgrade(1, version.Latest))
	var seq uint64
	commands := func(lines ...string) []byte {
		seq++
		b := machine.Batch{Lane: shard.Lane{Origin: 1}, Seq: seq, Stamp: 1}
		for _, line := range lines {
			c, err := kv.Parse(bytes.Fields([]byte(line)))
			if err != nil {
				t.Fatal(err)
			}
			b.Commands = append(b.Commands, c)
		}
		return machine.EncodeBatches(1, [][]byte{b.Append(nil)})
	}
	commit := machine.StepBatch(&txn.Step{
		Kind: txn.Commit, ID: txn.ID{Lane: shard.Lane{Origin: 2}, Seq: 1}, Stamp: 1,
		Ops: []txn.Op{{Key: kv.Key{Name: "a"}, Level: txn.Existence, Exists: true}},
	}, false)
	for _, c := range []struct {
		name  string
		entry []byte
		reads bool
	}{
		{"blind writes", commands("SET a 1", "SET b 1 PX 100", "MSET c 1 d 1"), false},
		{"strings", commands("INCR a", "SET c 2 XX", "APPEND d x"), true},
		{"new collections", commands("HSET h f 1", "SADD s x", "RPUSH l x y", "ZADD z 1 x"), true},
		{"overwrites beside collections", commands("SET a 3", "MSET c 3 d 3"), true},
		{"elements", commands("HINCRBY h f 1", "SADD s x", "LPOP l", "ZINCRBY z 1 x"), true},
		{"deletion", commands("DEL s", "PEXPIRE h 100"), true},
		{"transaction", machine.EncodeBatches(1, [][]byte{commit.Append(nil)}), true},
		{"expiry", machine.EncodeTick(200), true},
	} {
		cold := &coldRows{Tx: rows, fetched: map[string]bool{}}
		for _, run := range m.Prefetch(cold, [][]byte{nil, c.entry[:len(c.entry)-1], c.entry}) {
			run(cold)
		}
		if len(cold.fetched) > 0 != c.reads {
			t.Errorf("%s: %d rows were prefetched", c.name, len(cold.fetched))
		}
		cold.waits = 0
		m.Step(cold, c.entry)
		if cold.waits > 0 {
			t.Errorf("%s: the entry waits for %d rows", c.name, cold.waits)
		}
	}
}

// Only a replica with a cold store prefetches, so any effect would make it differ from the others.
func TestPrefetchDoesNotEndCounting(t *testing.T) {
	rows, config := &sim.Rows{}, shard.Empty(1)
	m := machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(1)})
	config.Num = 1
	config.Owners[0] = 1
	config.Groups[1] = shard.Group{Epoch: 1}
	m.Step(rows, machine.EncodeConfigs(1, config))
	m.Step(rows, machine.EncodeUpgrade(1, version.Latest))
	m.Step(rows, machine.EncodeCount(1, 0))
	m.Step(rows, machine.EncodeTick(1e9))
	expired := machine.Batch{Seq: 1, Stamp: 1, Commands: []kv.Command{{Op: kv.OpSet, Args: bytes.Fields([]byte("k v"))}}}
	entry := machine.EncodeBatches(1e9, [][]byte{expired.Append(nil)})
	m.Prefetch(&coldRows{Tx: rows, fetched: map[string]bool{}}, [][]byte{entry})
	m.Step(rows, entry)
	if _, counted := m.Publish().KeyCount(rows, 0, 0); !counted {
		t.Error("the shard has stopped counting without a write")
	}
}

func TestPrefetchCoversASinglePage(t *testing.T) {
	rows, config := &sim.Rows{}, shard.Empty(1)
	m := machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(1)})
	config.Num = 1
	config.Owners[0] = 1
	config.Groups[1] = shard.Group{Epoch: 1}
	m.Step(rows, machine.EncodeConfigs(1, config))
	m.Step(rows, machine.EncodeUpgrade(1, version.Latest))
	key, value := []byte("k"), make([]byte, 30_000)
	set := machine.Batch{Lane: shard.Lane{Origin: 1}, Seq: 1, Stamp: 1, Commands: []kv.Command{{Op: kv.OpSet, Args: [][]byte{key, value}}}}
	m.Step(rows, machine.EncodeBatches(1, [][]byte{set.Append(nil)}))

	view, cold := m.Publish(), &coldRows{Tx: rows, fetched: map[string]bool{}}
	view.Prefetch(cold, 0, key)
	view.PrefetchPage(cold, 0, key)
	if _, reply := view.Read(cold, 0, kv.Command{Op: kv.OpGet, Args: [][]byte{key}}); len(reply.Data) != len(value) || cold.waits > 0 {
		t.Errorf("a GET of %d bytes waits %d times", len(reply.Data), cold.waits)
	}
}
