package group

import (
	"errors"
	"fmt"
	"time"

	"shardkv/group/machine"
	"shardkv/group/publish"
	"shardkv/internal/base/failpoint"
	"shardkv/internal/changes"
	"shardkv/internal/consensus"
	"shardkv/internal/version"
	"shardkv/migrate"
	"shardkv/store"
)

// fullRetry is how often an apply that waits for disk space looks again.
const fullRetry = 500 * time.Millisecond

// errNotApplied is the result of committed entries that this replica could not
// apply: their effect is real, their replies are unknown here.
var errNotApplied = errors.New("committed but not applied here")

// Apply applies committed entries. Once one has failed, no later one is applied:
// the store would claim entries that it lacks, and a restart would skip them.
func (a applier) Apply(entries []consensus.Entry) []any {
	results, n := make([]any, len(entries)), 0
	if !a.g.halted && a.g.fault.Load() == nil {
		n = a.g.apply(entries, results)
	}
	for ; n < len(results); n++ {
		results[n], a.g.halted = errNotApplied, true
	}
	return results
}

// apply fills in results and returns how many entries it committed. It uses as few
// transactions as fit, and none that spans a barrier or an index at which replicas are compared.
func (g *Group) apply(entries []consensus.Entry, results []any) int {
	g.store.IfCold(func() { g.prefetchEntries(entries) })
	meta, first, owed := g.store.Meta(), 0, false
	atBarrier := false // The last entry has raised or lifted one.
	b := g.store.Begin()
	g.written.Store(0)
	commit := func(end int) (ok bool) {
		g.written.Add(b.Size())
		failpoint.Hit("group.commit.before")
		if g.commit(b, meta) != nil {
			return false
		}
		failpoint.Hit("group.commit.after")
		if failpoint.Enabled {
			committed(entries[first:end], results[first:end])
		}
		g.published.Publish(g.mach, meta.Index, owed)
		failpoint.Hit("group.publish.after")
		if atBarrier {
			g.pinExpected()
		}
		first, owed, atBarrier = end, false, false
		return true
	}
	g.published.Ring.SetLimit(int(g.cfg.Shared.Rings.Limit(changes.RingBytes)))
	for i, e := range entries {
		if b.Full() || atBarrier || i > first && Comparable(meta.Index) < e.Index {
			if !commit(i) {
				return first
			}
			b = g.store.Begin()
		}
		meta = store.Meta(consensus.Meta(meta).After(e))
		if e.Kind != consensus.Command {
			continue
		}
		res, err := g.mach.Apply(g.counts.Observe(b, e.Index), e.Data)
		if err != nil {
			b.Discard()
			g.fail(fmt.Errorf("log entry %d: %w", e.Index, err))
			return first
		}
		g.published.Ring.EndEntry(e.Index)
		if failpoint.Enabled {
			pointsOf(e, res).stepped()
		}
		owed = owed || res.Kind != machine.Batches && res.Kind != machine.Tick && res.Kind != machine.Evict && res.Kind != machine.Feeds && res.Kind != machine.Relayed
		atBarrier = res.Kind == machine.Barrier && res.Outcome == migrate.Done
		results[i] = res
	}
	commit(len(entries))
	return first
}

// commit writes the batch, waiting for disk space if there is none. After any
// other fault the replica has failed.
func (g *Group) commit(b *store.Batch, m store.Meta) error {
	defer g.disks.SetStuck(false)
	for waited := false; ; waited = true {
		err := b.Commit(m)
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, store.ErrFull):
			g.fail(err)
			return err
		case !waited:
			g.cfg.Log.Error("disk full: the replica waits for space", "group", g.cfg.Machine.GID)
			g.disks.SetStuck(true)
		}
		select {
		case <-g.ctx.Done():
			b.Discard()
			return ErrClosed
		case <-time.After(fullRetry):
		}
	}
}

// errInstalling: the rows are being replaced by a snapshot, which takes as long as it
// takes to come.
var errInstalling = errors.New("a snapshot is being installed")

// errBelowFloor: the log is new or of an earlier release, and its leader has yet to raise its version.
var errBelowFloor = fmt.Errorf("%w: its log is not at cluster version %d yet", consensus.ErrNotLeader, version.Floor)

// view pins the rows of the published point; close it soon.
func (g *Group) view() (*store.View, *publish.State, error) {
	if !g.install.TryRLock() { // who reads has other replicas to ask
		return nil, nil, errInstalling
	}
	defer g.install.RUnlock()
	if err := g.answer(nil); err != nil {
		return nil, nil, err
	}
	for {
		p := g.published.Load()
		if p.View.Version() < version.Floor {
			return nil, nil, errBelowFloor
		}
		if g.unconfirmed(p.View) {
			return nil, nil, errUnconfirmed
		}
		v, err := g.store.ViewAt(p.Index)
		if err == nil {
			return v, p, nil
		}
		if p == g.published.Load() { // else a checkpoint overtook us between the two
			return nil, nil, g.check(err)
		}
	}
}
