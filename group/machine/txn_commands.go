package machine

import (
	"cmp"
	"slices"
	"strings"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// maxIntentBytes bounds what the commands of a Prepare write. It is part of the log's format.
const maxIntentBytes = 2 << 20

// runStep executes a Prepare or a Commit that carries commands, as a wide batch. It returns their
// replies followed by the verdict OK, or only another verdict. The step's ops are its watches.
func (m *Machine) runStep(tx Tx, b *Batch, res *Result) []kv.Reply {
	st := m.beginStaging(tx)
	defer st.reset()
	replies := make([]kv.Reply, len(b.Commands), len(b.Commands)+1)
	verdict := m.validate(tx, b.Step)
	if verdict == txn.OK {
		verdict = st.stage(b.Commands, replies)
	}
	if verdict == txn.OK && b.Step.Kind == txn.Prepare {
		verdict = st.prepare(tx, b)
	}
	if verdict != txn.OK {
		return verdictReply(verdict).Replies
	}
	if b.Step.Kind == txn.Commit {
		st.store(tx)
		m.putDecision(tx, b.Step)
	}
	res.Lookups.Add(st.lookups)
	return append(replies, kv.IntReply(int64(txn.OK)))
}

// prepare keeps the staged writes as an intent.
func (st *staging) prepare(tx Tx, b *Batch) txn.Verdict {
	keys := st.keysByShard(b)
	if slices.ContainsFunc(keys, func(k placedKey) bool { return !b.Step.Covers(k.shard) }) {
		return txn.Conflict
	}
	intent := *b.Step
	intent.Ops = st.intentOps(keys)
	if intent.Size() > maxIntentBytes {
		return txn.Conflict
	}
	if st.m.yieldsToFlush(&intent) {
		return txn.Busy
	}
	st.m.putIntent(tx, &intent)
	return txn.OK
}

type placedKey struct {
	kv.Key
	shard shard.ID
}

// keysByShard returns the keys that a step names. Equal ones follow each other.
func (st *staging) keysByShard(b *Batch) []placedKey {
	names := st.allKeys(b.Commands)
	for _, watch := range b.Step.Ops {
		names = append(names, watch.Key)
	}
	keys := make([]placedKey, len(names))
	for i, name := range names {
		keys[i] = placedKey{name, st.m.shardOf([]byte(name.Name))}
	}
	slices.SortFunc(keys, func(a, b placedKey) int {
		if a.shard != b.shard {
			return cmp.Compare(a.shard, b.shard)
		}
		return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.DB, b.DB))
	})
	return keys
}

// intentOps returns one op for each key. Those without a write are shared locks.
func (st *staging) intentOps(keys []placedKey) []txn.Op {
	distinct := slices.Compact(keys)
	ops := make([]txn.Op, len(distinct))
	index := make(map[kv.Key]int, len(distinct))
	for i, k := range distinct {
		ops[i].Key = k.Key
		index[k.Key] = i
	}
	writes := st.writes
	if len(ops) < len(keys) { // a key may have several
		merged := kv.NewOverlay(st)
		merged.Apply(writes)
		writes = merged.Writes()
	}
	for i, w := range writes {
		ops[index[kv.Key{DB: w.DB, Name: string(w.Key)}]].Write = &writes[i]
	}
	for i := range ops {
		if ops[i].Write == nil {
			ops[i].Until = st.firstFieldExpiry(ops[i].Key)
		}
	}
	return ops
}

// firstFieldExpiry returns from when readers must wait for a shared lock on a hash, or 0.
func (st *staging) firstFieldExpiry(key kv.Key) int64 {
	header, _ := st.Get(key.DB, []byte(key.Name))
	if !header.HasFieldTimes() {
		return 0
	}
	return header.FieldTimes().First.At
}
