package group

import (
	"cmp"
	"context"
	"log/slog"

	"shardkv/group/consistency"
	"shardkv/group/eviction"
	"shardkv/group/machine"
	"shardkv/group/precheck"
	"shardkv/group/proposal"
	"shardkv/group/relay"
	"shardkv/group/sweep"
	"shardkv/store"
)

// newGroup connects the parts of a replica. It has no store yet and runs nothing.
func newGroup(c Config) *Group {
	g := &Group{cfg: c, failed: make(chan error, 1)}
	g.proposer = proposal.New(cmp.Or(c.QueueBytes, DefaultQueueBytes), c.Shared.Queues, g.logBatches)
	g.cfg.Log = slog.New(quietHandler{cmp.Or(c.Log, slog.New(slog.DiscardHandler)).Handler(), g})
	g.clock.Wall, g.clock.Host = c.Wall, c.HostClock
	g.disks = precheck.Disks{Self: c.ServerID, Own: func() precheck.Disk { return precheck.Disk(c.Disk()) }, Name: g.nameOf}
	g.published.Signal = c.Signal
	g.counts.Source = source{g}
	g.evictor = eviction.New(source{g}, &g.published)
	g.relay = relay.New(source{g}, &g.published, c.Deliver)
	g.small.Counts = &g.counts
	return g
}

// use gives the replica and its parts their store.
func (g *Group) use(s *store.Store) {
	g.store = s
	g.hasher = consistency.Hasher{Replica: source{g}, Store: s, Machine: g.cfg.Machine}
	g.sweeper = sweep.Sweeper{Replica: source{g}, Store: s, Log: g.cfg.Log.With("group", g.GID())}
}

// source is a Group as its parts see it: a stats.Source, a sweep.Replica and a consistency.Replica.
type source struct{ g *Group }

func (s source) View() *machine.View    { return s.g.published.Load().View }
func (s source) Moved() <-chan struct{} { return s.g.published.Moved.Next() }
func (s source) Short() bool            { return s.g.cfg.Disk().Short }
func (s source) Check(err error) error  { return s.g.check(err) }
func (s source) Answer(err error) error { return s.g.answer(err) }

func (s source) Reach(ctx context.Context, index uint64) error { return s.g.reach(ctx, index) }

func (s source) Read(fn func(*machine.View, *store.View)) error {
	v, p, err := s.g.view()
	if err == errInstalling || err == errBelowFloor {
		return store.ErrReplaced
	}
	if err != nil {
		return err
	}
	defer v.Close()
	fn(p.View, v)
	return s.g.check(v.Err())
}
