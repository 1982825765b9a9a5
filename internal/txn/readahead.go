package txn

import (
	"iter"
	"slices"

	"shardkv/internal/kv"
)

const (
	// A body predicts its next keys after so many round trips of its own, or of its whole attempt.
	// A batch of short scripts, as job queues send them, would read more keys in vain than it uses.
	readAheadAfter        = 8
	readAheadAfterInBatch = 64
	// The window is how many predicted names are considered. It doubles each time.
	minWindow = 8
	maxWindow = 8192
	// maxReadAhead is how many keys are read at once. Their small values fit one answer.
	maxReadAhead = 256
	// maxBackoff bounds the unknown keys that pass between two predictions that fail.
	maxBackoff = 64
)

// readAhead paces the predictions of an attempt.
type readAhead struct {
	window  int
	backoff int
	skip    int // unknown keys until the next prediction
}

// Expect tells the transaction of a list from which its body may build the names of keys.
// Exec does so for its own replies.
func (tx *Tx) Expect(list kv.Reply) {
	items := list.Items
	if len(items) == 2 { // a cursor and its page
		items = items[1].Items
	}
	tx.series.Add(items)
}

// KeysUsed returns how many keys the attempt has used so far.
func (tx *Tx) KeysUsed() int { return len(tx.a.used) }

// readAhead loads the first unknown key of a command with those of its group that probably follow.
// Such keys are not reserved, so an attempt that keeps failing does without.
func (tx *Tx) readAhead(keys []kv.Key) {
	a := tx.a
	due := a.plan.Loads-tx.firstLoad >= readAheadAfter || a.plan.Loads >= readAheadAfterInBatch
	if !due || a.err != nil || a.plan.Conflicts > lockReadsAfter {
		return
	}
	at := slices.IndexFunc(keys, func(name kv.Key) bool { return a.keys[name] == nil })
	if at < 0 {
		return
	}
	name := keys[at]
	pace := &a.readAhead
	if pace.skip > 0 {
		pace.skip--
		return
	}
	names := tx.series.After(name.Name, func(other string) bool {
		k := a.keys[kv.Key{DB: name.DB, Name: other}]
		return k != nil && k.used
	})
	window := max(min(2*pace.window, 2*len(a.used), maxWindow), minWindow)
	wasteful := len(a.keys) > 4*len(a.used)+maxWindow
	if names != nil && !wasteful && a.tryLoad(a.unknownInGroup(name, names, window)) {
		*pace = readAhead{window: window}
		return
	}
	backoff := min(2*pace.backoff+1, maxBackoff)
	*pace = readAhead{backoff: backoff, skip: backoff / 2}
}

// unknownInGroup returns first, and the unknown keys of its group within a window of names.
// A prediction thus never waits for a group that the body does not need.
func (a *Attempt) unknownInGroup(first kv.Key, names iter.Seq[string], window int) []*key {
	keys := []*key{a.newKey(first)}
	gid := a.cluster.Group(keys[0].shard)
	shards := a.cluster.Keys()
	for name := range names {
		if window == 0 || len(keys) == maxReadAhead {
			break
		}
		window--
		op := Op{Key: kv.Key{DB: first.DB, Name: name}}
		if a.keys[op.Key] != nil {
			continue
		}
		if s := op.Shard(shards); a.cluster.Group(s) == gid {
			keys = append(keys, &key{op: op, shard: s})
		}
	}
	return keys
}

// tryLoad reads unknown keys of one group from its leader. The body may never use them,
// so a lock, a move or a lack of memory neither delays nor fails the attempt.
func (a *Attempt) tryLoad(keys []*key) bool {
	gid := a.cluster.Group(keys[0].shard)
	load := Query{Kind: Load, Ops: opsOf(keys), Owner: a.owner, Exclusive: !a.plan.ReadOnly, InPlace: !a.expectsRows(), NoTouch: a.plan.NoTouch}
	load.NoRows = load.InPlace
	answers, err := a.ask([]Query{load})
	if err != nil || answers[0].Verdict != OK {
		return false
	}
	keys = keys[:len(answers[0].States)]
	size := footprint(answers)
	for _, k := range keys {
		size += keyMemory + len(k.op.Key.Name)
	}
	if a.plan.Memory != nil && !a.plan.Memory.TryTake(size) {
		return false
	}
	for _, k := range keys {
		a.keys[k.op.Key] = k
	}
	a.atomic = false
	a.acceptAll(keys, gid, false, &answers[0])
	return true
}
