package txn

import (
	"cmp"
	"errors"
	"iter"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// Logged says whether the attempt must end with Commit. Otherwise Validate is enough.
func (a *Attempt) Logged() bool {
	return a.err == nil && (a.overlay.Size() > 0 ||
		slices.ContainsFunc(a.used, func(k *key) bool { return k.op.Exclusive() || a.plan.locksReads() && k.op.matters() }))
}

// involved returns the keys that the outcome depends on or changes. A command may name others,
// as BRPOP does behind the list that it pops from.
func (a *Attempt) involved() []*key {
	return slices.DeleteFunc(slices.Clone(a.used), func(k *key) bool { return !k.op.matters() })
}

// Validate ends an attempt without writes. Each key was unchanged from its read until
// its validation, so all of them held together when Validate was called.
func (a *Attempt) Validate() error {
	if a.atomic || len(a.used) == 0 {
		return a.err
	}
	var queries []Query
	for _, local := range []bool{false, true} {
		keys := slices.DeleteFunc(a.involved(), func(k *key) bool { return k.local != local })
		for _, keys := range limited(groupBy(keys, func(k *key) uint64 { return k.position.Replica })) {
			q := Query{Kind: Validate, Ops: opsOf(keys), Owner: a.owner, Linearizable: true, Since: keys[0].position, Full: local}
			for i, k := range keys {
				q.Since.Writes = min(q.Since.Writes, k.position.Writes)
				if !k.local { // the History covers all but expiry
					q.Ops[i].Level = k.levelForExpiry()
				}
			}
			queries = append(queries, q)
		}
	}
	for wave := range waves(queries, waveKeys) {
		a.query(wave)
	}
	a.confirmHolds()
	return a.err
}

// Commit makes the attempt take effect. No other attempt may use the lane of id meanwhile.
func (a *Attempt) Commit(id ID) error {
	if a.err != nil { // it was preempted while it waited for its turn
		return a.err
	}
	a.lease.final = true
	if a.work >= partWeight { // it may have waited for its turn
		a.allowForWork()
	}
	for _, w := range a.overlay.Writes() {
		a.keys[kv.Key{DB: w.DB, Name: string(w.Key)}].op.Write = &w
	}
	a.passTurn()
	keys := a.withReceiptKey(a.involved())
	if err := checkSize(sizeOf(opsOf(keys))); err != nil {
		return err
	}
	home, err := a.receiptGroup(keys)
	if err != nil {
		return err
	}
	if a.needsParts(keys) {
		return a.commitInParts(id, keys)
	}
	prepares, commit := a.steps(id, keys, home)
	if len(prepares) == 0 {
		return sendCommit(a.cluster, &commit)
	}
	intents, errs := sendPrepares(a.cluster, prepares)
	err = cmp.Or(cmp.Or(errs...), a.err)
	if err == nil {
		err = sendCommit(a.cluster, &commit)
	}
	a.cleanup = cleanupAfter(err, &commit, intents)
	return err
}

// sendPrepares returns the Prepares that may have left an intent, and the outcomes of all.
func sendPrepares(c Cluster, prepares []Step) (intents []Step, errs []error) {
	errs = c.Send(prepares)
	for i, err := range errs {
		if errors.Is(err, ErrInDoubt) {
			errs[i] = ErrUnprepared
		}
		if err == nil || errs[i] == ErrUnprepared {
			intents = append(intents, prepares[i])
		}
	}
	return intents, errs
}

// commitInPhases sends rounds of parts, and then the Commit unless the attempt has failed meanwhile.
func (a *Attempt) commitInPhases(commit *Step, rounds iter.Seq[[]Step]) error {
	for prepares := range rounds {
		_, errs := sendPrepares(a.cluster, prepares)
		if err := cmp.Or(errs...); err != nil {
			return err
		}
		a.progress(1)
	}
	a.confirmHolds()
	if a.err != nil {
		return a.err
	}
	return sendCommit(a.cluster, commit)
}

// sendCommit returns a *Doubt if the outcome is unknown.
func sendCommit(c Cluster, commit *Step) error {
	err := send(c, *commit)
	if !errors.Is(err, ErrInDoubt) {
		return err
	}
	d := &Doubt{fence: Step{Kind: Decide, ID: commit.ID, Shard: commit.Shard}, Shards: []shard.ID{commit.Shard}}
	for i := range commit.Ops {
		d.Shards = append(d.Shards, commit.Ops[i].Shard(c.Keys()))
	}
	for _, cmd := range commit.Commands() {
		d.Shards = append(d.Shards, ShardsOf(c.Keys(), cmd.AllKeys())...)
	}
	d.Shards = sortedSet(d.Shards)
	return d
}

// Doubt is the ErrInDoubt of a Commit, which may yet reach its home.
type Doubt struct {
	Shards []shard.ID // those of the Commit itself; the participants' keys are locked
	fence  Step
}

func (d *Doubt) Error() string { return ErrInDoubt.Error() }
func (d *Doubt) Unwrap() error { return ErrInDoubt }

// Fence returns nil once the Commit has either taken effect or never will. It cannot tell
// which, since a Commit without participants leaves no decision.
func (d *Doubt) Fence(c Cluster) error {
	err := send(c, d.fence)
	if _, committed := errors.AsType[*Recalled](err); committed || errors.Is(err, ErrConflict) || errors.Is(err, ErrStuck) {
		return nil
	}
	return err
}

// steps divides the keys. The group with the most bytes is home, since it needs no intents,
// unless receipts are in another.
func (a *Attempt) steps(id ID, keys []*key, receipts shard.GID) (prepares []Step, commit Step) {
	shards := groupBy(keys, func(k *key) shard.ID { return k.shard })
	steps, gids, sizes := make([]Step, len(shards)), make([]shard.GID, len(shards)), map[shard.GID]int{}
	home := 0
	for i, keys := range shards {
		steps[i] = a.prepare(id, keys)
		steps[i].Ops = opsOf(keys)
		gids[i] = a.cluster.Group(keys[0].shard)
		if sizes[gids[i]] += steps[i].Size(); sizes[gids[i]] > sizes[gids[home]] {
			home = i
		}
	}
	if i := slices.Index(gids, receipts); receipts != 0 && i >= 0 {
		home = i
	}
	commit = Step{Kind: Commit, ID: id, Shard: steps[home].Shard, Home: steps[home].Shard, Stamp: steps[home].Stamp, Owner: a.owner}
	commit.Receipts = a.receipts
	commit.NoRetry = a.plan.NoRetry
	byGroup := map[shard.GID]int{} // indexes of prepares
	for i, s := range steps {
		if i == home || gids[i] == gids[home] && !a.plan.commitsByShard() {
			commit.Ops, commit.Grows = append(commit.Ops, s.Ops...), commit.Grows || s.Grows
			continue
		}
		s.Home = commit.Shard
		commit.Participants = append(commit.Participants, s.Shard)
		if at, ok := byGroup[gids[i]]; ok && a.plan.preparesByGroup() {
			prepares[at].join(&s)
			continue
		}
		byGroup[gids[i]] = len(prepares)
		prepares = append(prepares, s)
	}
	if len(prepares) > 0 && recordsGrow(keys) { // No leader sees enough of it to trim them.
		commit.Grows = true
		for i := range prepares {
			prepares[i].Grows = true
		}
	}
	return prepares, commit
}

// recordsGrow says whether the idempotency records among some keys are larger than a short disk allows.
func recordsGrow(keys []*key) bool {
	var excess, freed int64
	for _, k := range keys {
		switch w := k.op.Write; {
		case w == nil:
		case k.op.Key.IsRecord():
			excess += w.RecordExcess()
		default:
			freed += w.Frees(k.state.Value)
		}
	}
	return excess > max(freed, 0)
}

// prepare returns the Prepare of a shard's keys, without Ops and Home.
func (a *Attempt) prepare(id ID, keys []*key) Step {
	grows := a.grows && slices.ContainsFunc(keys, func(k *key) bool { return k.op.Write != nil && !k.op.Write.Delete })
	return Step{Kind: Prepare, ID: id, Shard: keys[0].shard, Stamp: keys[0].clock, Owner: a.owner, Grows: grows}
}

// Distributed says whether Commit used two phases.
func (a *Attempt) Distributed() bool { return a.cleanup != nil }

// Finish returns the tasks that release the attempt's reservations and locks. They may
// run in parallel and after the reply. If one fails, leases and Recover make up for it.
func (a *Attempt) Finish() (tasks []func(Cluster) error) {
	if releases := a.leaseQueries(Query{Kind: Release}); len(releases) > 0 {
		tasks = append(tasks, func(c Cluster) error {
			_, err := c.Query(releases)
			return err
		})
	}
	if task := a.releaseHolds(); task != nil {
		tasks = append(tasks, task)
	}
	if task := a.releasePatterns(); task != nil {
		tasks = append(tasks, task)
	}
	if a.cleanup != nil {
		tasks = append(tasks, a.cleanup)
	}
	return tasks
}

func send(c Cluster, steps ...Step) error { return cmp.Or(c.Send(steps)...) }
