package txn

import (
	"cmp"
	"fmt"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/logtime"
	"shardkv/internal/shard"
)

// loadsPerProgress is how many round trips count as progress, however little they read.
const loadsPerProgress = 256

// key is what an attempt knows of one key.
type key struct {
	op    Op
	shard shard.ID
	used  bool
	token Token // of its watch row after the bodies so far

	requested bool // it is in a Load that is being built
	loaded    bool
	state     State
	clock     int64
	now       int64
	position  Position
	local     bool // a follower may have told the state, and position is that of an earlier answer
	elements  elementCache

	valueMemory int // bytes taken for its string, until a reply takes them over
}

// known says whether the key is loaded; with full, including its value.
func (k *key) known(full bool) bool {
	lacksValue := k.state.Partial || k.state.Value.IsSinglePage() && len(k.state.Elements) == 0
	return k.loaded && !(full && lacksValue)
}

// leaderState is what a group's leader last told an attempt, and a follower cannot.
type leaderState struct {
	now      int64
	position Position
}

// CheckKeys refuses keys that no transaction can use together.
func CheckKeys(keys []kv.Key) error {
	size := 0
	for _, k := range keys {
		if size += len(k.Name) + opOverhead; len(k.Name) > kv.MaxKey {
			return Refusal(fmt.Sprintf("ERR key is longer than %d bytes", kv.MaxKey))
		}
	}
	return checkLimits(len(keys), size)
}

// FitsKeys says whether one transaction can use so many keys, whose names have so many bytes.
func FitsKeys(keys, bytes int) bool { return checkLimits(keys, bytes+keys*opOverhead) == nil }

func checkLimits(keys, bytes int) error {
	switch {
	case keys > MaxKeys:
		return ErrTooManyKeys
	case bytes > MaxKeyBytes:
		return ErrKeysTooLong
	}
	return nil
}

// checkSize refuses too many bytes of keys and writes.
func checkSize(bytes int) error {
	if bytes > MaxBytes {
		return ErrTooLarge
	}
	return nil
}

func (a *Attempt) newKey(name kv.Key) *key {
	op := Op{Key: name}
	return &key{op: op, shard: op.Shard(a.cluster.Keys())}
}

// use returns a key that a body needs, loaded unless the attempt has failed.
func (a *Attempt) use(name kv.Key) *key {
	if a.keys[name] == nil {
		a.load([]kv.Key{name}, false)
	}
	k := a.keys[name]
	if !k.used {
		k.used = true
		a.used = append(a.used, k)
		a.keyBytes += len(name.Name) + opOverhead
		a.fail(checkLimits(len(a.used), a.keyBytes))
		a.advance(rowWeight)
	}
	return k
}

// useBytes is use without a copy of the name, for a key that is in use already.
func (a *Attempt) useBytes(db uint8, name []byte) *key {
	if k := a.keys[kv.Key{DB: db, Name: string(name)}]; k != nil && k.used {
		return k
	}
	return a.use(kv.Key{DB: db, Name: string(name)})
}

// load reads the keys that are not known yet; with full, also the values that were left out.
func (a *Attempt) load(names []kv.Key, full bool) {
	first := len(a.keys) == 0
	var missing, unknown []*key
	added := 0
	for _, name := range names {
		k := a.keys[name]
		if k == nil {
			k = a.newKey(name)
			a.keys[name] = k
			added += keyMemory + len(name.Name)
		}
		if !k.requested && !k.known(full) {
			k.requested, missing = true, append(missing, k)
			if !k.loaded && a.plan.HoldID != (ID{}) {
				unknown = append(unknown, k)
			}
		}
	}
	a.take(added)
	a.loadMissing(missing, full, first)
	a.holdExpiring(unknown, full)
}

// loadMissing reads keys, and overwrites their list. An answer has room for few large values,
// and the replica reads some more in vain. So a round asks for about as many as the last one got,
// or twice as many if it got all.
func (a *Attempt) loadMissing(missing []*key, full, first bool) {
	for n := len(missing); len(missing) > 0 && a.err == nil; first = false {
		asked := missing[:min(n, len(missing))]
		a.request(asked, full, first)
		again := slices.DeleteFunc(slices.Clone(asked), func(k *key) bool { return k.known(full) })
		got := len(asked) - len(again)
		n = got + 1
		if len(again) == 0 {
			n = 2 * got
		}
		missing = missing[got:]
		copy(missing, again)
	}
}

// request sends Loads to each group. Only an attempt's first request queues for
// reservations, and does so in the order of the groups, so no two wait for each other.
func (a *Attempt) request(keys []*key, full, first bool) {
	groups := groupBy(keys, a.queueOrder)
	if a.plan.loadsByShard() {
		groups = groupBy(keys, func(k *key) shard.ID { return k.shard })
	}
	whole := a.sharedApart(groups)
	groups = limited(whole)
	a.lease.manyKeys = a.lease.manyKeys || first && len(groups) > len(whole)
	a.atomic = first && a.plan.ReadOnly && len(groups) == 1
	queue, priority := first && a.plan.Lease > 0, a.priority()
	queries, gids := make([]Query, len(groups)), make([]shard.GID, len(groups))
	for i, keys := range groups {
		gids[i] = a.cluster.Group(keys[0].shard)
		_, known := a.leaders[gids[i]]
		queries[i] = Query{
			Kind: Load, Ops: opsOf(keys), Linearizable: a.atomic, Owner: a.owner, Full: full, Retry: a.plan.loadsByShard(),
			Exclusive: a.exclusive(keys[0]), Lease: a.plan.Lease, Priority: priority, Queue: queue,
			Drain: queue && a.plan.Conflicts > 0 || priority != 0, Local: known && a.plan.loadsLocally(),
			NoTouch: a.plan.NoTouch,
			InPlace: !a.atomic && !a.expectsRows(), // an atomic read must not fail at a later Scan
		}
		if a.unreserved(keys[0]) {
			queries[i].Lease = 0
		}
		if queries[i].Lease > 0 {
			queries[i].Group = gids[i]
			a.noteReservation(&queries[i])
		}
	}
	a.plan.Loads++
	if a.plan.Loads%loadsPerProgress == 0 {
		a.allowForWork()
	}
	together, done := waveKeys, 0
	if queue {
		together = 1
	}
	for part := range waves(queries, together) {
		for _, answer := range a.query(part) {
			a.acceptAll(groups[done], gids[done], queries[done].Local, &answer)
			done++
		}
	}
}

// queueOrder returns the group of a key. Turn comes before all groups, so that those who wait for it reserve nothing.
func (a *Attempt) queueOrder(k *key) int64 {
	if k.op.Key == Turn {
		return -1
	}
	return int64(a.cluster.Group(k.shard))
}

func (a *Attempt) exclusive(k *key) bool { return k.op.Key == Turn || !a.plan.ReadOnly && !a.shares(k) }

func (a *Attempt) shares(k *key) bool {
	return a.plan.Lease == 0 && slices.Contains(a.plan.Shared, k.op.Key) || a.unreserved(k)
}

// unreserved says whether a Load ignores the reservations of a key. Those under the attempt's own
// pattern belong to writers that wait for it.
func (a *Attempt) unreserved(k *key) bool { return a.isIdle(k) || a.walks.held.cover(k.op.Key) }

// sharedApart divides groups of keys, since a Load is exclusive for all its keys or for none.
func (a *Attempt) sharedApart(groups [][]*key) (divided [][]*key) {
	if len(a.plan.Shared)+len(a.idleKeys())+len(a.walks.held) == 0 {
		return groups
	}
	for _, keys := range groups {
		divided = append(divided, groupBy(keys, func(k *key) int {
			if a.shares(k) {
				return 1
			}
			return 0
		})...)
	}
	return divided
}

// acceptAll stores the answer to a Load.
func (a *Attempt) acceptAll(keys []*key, gid shard.GID, local bool, from *Answer) {
	if leader := a.leaders[gid]; local {
		from.Now, from.Position = max(leader.now, from.Clock), leader.position
	} else {
		a.leaders[gid] = leaderState{from.Now, from.Position}
	}
	for i, k := range keys[:len(from.States)] {
		k.position, k.local = from.Position, local
		k.elements.here = from.Here
		a.accept(k, from, from.States[i])
	}
	if len(from.States) < len(keys) { // the replica has read megabytes for it
		a.allowForWork()
	}
}

// query returns the answers if all are OK, and otherwise fails the attempt.
func (a *Attempt) query(queries []Query) []Answer {
	if a.err != nil {
		return nil
	}
	answers, err := a.queryWithinMemory(queries)
	if err == nil {
		err = a.awaitLocks(queries, answers)
	}
	worst := OK
	for i := range answers {
		worst, a.ahead = max(worst, answers[i].Verdict), a.ahead+answers[i].Records
	}
	if a.err = cmp.Or(err, worst.Err()); a.err != nil {
		return nil
	}
	for i := range queries {
		a.advance((len(queries[i].Ops) - 1) * rowWeight)
	}
	return answers
}

// awaitLocks repeats the Loads that met a lock, and has them wait for it. Most locks are those of
// a transaction that has been answered, and whose Apply is on its way. To wait for that costs
// less than to fail and reserve group by group.
func (a *Attempt) awaitLocks(queries []Query, answers []Answer) error {
	var again []Query
	var at []int
	for i, q := range queries {
		if q.Kind == Load && !q.Waits() && answers[i].Verdict == Busy {
			q.Queue, q.Local = true, false
			again, at = append(again, q), append(at, i)
		}
	}
	if len(again) == 0 {
		return nil
	}
	later, err := a.queryWithinMemory(again)
	for i := range later {
		answers[at[i]] = later[i]
	}
	return err
}

// accept stores the state of a key. A second state may only add the value.
func (a *Attempt) accept(k *key, from *Answer, s State) {
	if !k.loaded {
		k.token, k.clock, k.now = s.Token, from.Clock, from.Now
		if a.wall == 0 {
			a.offset = from.Offset
		}
		a.wall = from.Wall
		if s.Value.ExpireAt != 0 { // it exists until the log time says otherwise
			k.now = min(k.now, s.Value.ExpireAt-1)
		}
		if s.Value.HasFieldTimes() { // and so does each field
			k.now = min(k.now, max(from.Clock, s.Value.FieldTimes().First.At-1))
		}
	} else if !s.Exists || s.Token != k.state.Token || s.Value.ExpireAt != k.state.Value.ExpireAt {
		a.fail(ErrConflict)
	} else if k.op.Level == Content && !s.Partial && digestOf(s.Value) != k.op.Digest { // a command has seen the header of this page
		a.fail(ErrConflict)
	}
	k.state, k.loaded, k.requested = s, true, false
	if len(s.Elements) > 0 {
		k.elements.spans = []span{{rows: s.Elements}}
	}
	if s.Value.Type == kv.String {
		k.valueMemory = len(s.Value.Data)
	} else if s.Value.IsSinglePage() {
		k.valueMemory = ElementBytes(s.Elements...)
	}
	a.countRead(len(s.Value.Data) + ElementBytes(s.Elements...))
}

func (a *Attempt) countRead(bytes int) {
	a.advance(bytes)
	if a.read += bytes; a.read > MaxRead {
		a.fail(ErrReadTooLarge)
	}
}

// observe makes the commit depend on so much of the key.
func (k *key) observe(level Level) {
	if level <= k.op.Level {
		return
	}
	k.op.Level, k.op.Exists = level, k.state.Exists
	if level == Content && k.state.Exists {
		k.op.Digest = digestOf(k.state.Value)
	}
}

// remote is the kv.View of an attempt on the groups.
type remote struct{ *Attempt }

func (a remote) Get(db uint8, name []byte) (kv.Value, bool) {
	k := a.useBytes(db, name)
	if a.level == Content && k.state.Partial {
		a.load([]kv.Key{k.op.Key}, true)
	}
	if a.err != nil {
		return kv.Value{}, false
	}
	k.observe(a.level)
	return k.state.Value, k.state.Exists
}

// Now implements kv.Clock.
func (a remote) Now(db uint8, name []byte) int64 {
	k := a.useBytes(db, name)
	if k.now == k.state.Value.ExpireAt-1 { // the time was held back, which is right only while the key exists
		k.observe(Existence)
	}
	if k.state.Value.HasFieldTimes() { // likewise
		k.observe(Existence)
	}
	return k.now
}

// Offset implements kv.Converter.
func (a remote) Offset() logtime.Offset { return a.offset }

// levelForExpiry returns what must be compared to notice that a key has expired since its Load.
func (k *key) levelForExpiry() Level {
	if k.state.Exists && k.state.Value.ExpireAt == 0 && !k.state.Value.HasFieldTimes() {
		return Blind
	}
	return min(k.op.Level, Existence)
}
