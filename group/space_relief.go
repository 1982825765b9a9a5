package group

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/wake"
)

// relief gives leadership away while this replica cannot apply, so that the
// group goes on where a majority can. It does so before the term has begun, too:
// a leader that is stuck never gets ready.
func (g *Group) relief() {
	for g.ctx.Err() == nil {
		woken := g.space.woken.Next() // before the look, which may take long
		switch disk := g.cfg.Disk(); {
		case disk.Hangs:
			g.giveUp()
		case g.space.stuck.Load() || disk.Full:
			g.relieve()
		}
		select {
		case <-g.ctx.Done():
		case <-woken:
		case <-time.After(wake.Together(exchangeEvery)):
		}
	}
}

// able returns the voters that can apply, by server id; none if this replica
// does not lead.
func (g *Group) able() (list []string) {
	if !g.replica.Status().Leading {
		return nil
	}
	heard, _ := g.ask(g.ctx, false)
	for _, a := range heard {
		if !a.Disk.Full && !a.Disk.Hangs {
			list = append(list, a.server)
		}
	}
	return list
}

// relieve hands over to a voter that can apply; if there is none, it stays.
func (g *Group) relieve() {
	able := g.able()
	if len(able) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(g.ctx, reconcileBound)
	defer cancel()
	err := g.replica.Transfer(ctx, able...)
	g.cfg.Log.Warn("disk full, handing over", "group", g.cfg.Machine.GID, "to", able, "failed", err)
}

// HandOver gives leadership to a voter that may have it and can apply; if there is
// none, it stays.
func (g *Group) HandOver(ctx context.Context, may func(server string) bool) error {
	heirs := slices.DeleteFunc(g.able(), func(server string) bool { return !may(server) })
	if len(heirs) == 0 {
		return nil
	}
	return g.replica.Transfer(ctx, heirs...)
}

// DiskHangs has the replica look at once whether its disk hangs, as Config.Disk
// tells: a write of another replica has waited for seconds already.
func (g *Group) DiskHangs() { g.space.woken.Wake() }

// giveUp ends a leader whose disk hangs, if there is a voter with another: it need
// not wait as long for a write of its own. It does not hand over: as soon as it
// has something to write, it could not.
func (g *Group) giveUp() {
	if len(g.able()) > 0 {
		g.replica.Stall("its disk hangs")
	}
}
