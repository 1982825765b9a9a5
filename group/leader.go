package group

import (
	"context"
	"sync"

	"shardkv/group/leader"
	"shardkv/group/precheck"
)

// lead runs the leader's loops for a term; the function it returns ends them
// and waits.
func (g *Group) lead(term uint64) (stop func()) {
	ctx, cancel := context.WithCancel(g.ctx)
	var wg sync.WaitGroup
	for _, loop := range []func(context.Context){
		func(ctx context.Context) { g.voters.Exchange(ctx, term) },
		g.pacer(term).Run, g.reconciler().Run, g.counts.Run, g.drive, g.checker().Run, g.followNode, g.expireBarriers, g.evictor.Run, g.relay.Run,
	} {
		wg.Go(func() { loop(ctx) })
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// Vitals is what the voters tell the leader of themselves, once a second.
type Vitals struct {
	Wall int64 // wall clock, ms since the Unix epoch
	Disk Disk
}

// monitor returns what watches the voters' clocks and disks.
func (g *Group) monitor() leader.Monitor {
	return leader.Monitor{
		Self: g.cfg.ServerID, Replica: g.replica, Clock: &g.clock, Disks: &g.disks, Log: g.cfg.Log.With("group", g.GID()),
		Ask: func(ctx context.Context, server string) (int64, precheck.Disk, error) {
			v, err := g.cfg.Peers.Vitals(ctx, server)
			return v.Wall, precheck.Disk(v.Disk), err
		},
	}
}
