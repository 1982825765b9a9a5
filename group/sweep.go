package group

import (
	"math/rand/v2"
	"time"

	"shardkv/group/machine"
	"shardkv/migrate"
)

const (
	// sweepRows is how many rows of shards that left are deleted at a time.
	sweepRows = 500
	// sweepPause lets clients through between two of them, or sweepShare times what
	// the first took if that is more: on a busy machine a sweep is slow by itself.
	sweepPause = 5 * time.Millisecond
	sweepShare = 4
	// sweepRest is the least time between a change and the look for such rows. Up
	// to once more of it, by lot, keeps the replicas that saw it apart.
	sweepRest = time.Second
	// sweepMore is how long after the last departure the next one is waited for,
	// while another group still pulls shards from here.
	sweepMore = time.Minute
	// sweepMost is how long a move may put it off: its bytes are on the disk twice
	// if both groups have replicas here.
	sweepMost = 5 * time.Minute
	// sweepRetry is how soon a sweep that failed is tried again; twice as late each time, up to
	// sweepMore, since every try makes a table.
	sweepRetry = 5 * time.Second
	// reclaimEvery is how often it is looked whether clients have deleted enough, or enough has
	// expired, to give the bytes back.
	reclaimEvery = 10 * time.Second
)

// sweep deletes the rows of copies that left, found by seek after each change
// and after the start, and gives their bytes back to the file system, and those of deleted keys.
func (g *Group) sweep() {
	// A restart may fall into a move. And the first rest gives the boot a head start: the
	// seeks read a fifth of the tables if the kernel has none in its cache.
	g.awaitDepartures()
	for retry := sweepRetry; g.ctx.Err() == nil; {
		moved := g.moved.Next()
		err := g.sweepOnce()
		if err == nil {
			err = g.reclaimUntil(moved)
		}
		if err != nil && g.ctx.Err() == nil {
			g.cfg.Log.Warn("rows that left or were deleted stay for now", "group", g.cfg.Machine.GID, "reason", g.check(err))
			sleep(g.ctx, retry)
			retry = min(2*retry, sweepMore)
			continue
		}
		retry = sweepRetry
		g.awaitDepartures()
	}
}

// reclaimUntil gives bytes back, at once and then from time to time, until the next change or
// a move.
func (g *Group) reclaimUntil(moved <-chan struct{}) error {
	for {
		if err := g.store.Reclaim(g.ctx, g.cfg.Disk().Short); err != nil || g.departing() {
			return err
		}
		if g.awaitChange(moved, reclaimEvery+rand.N(sweepRest)) {
			return nil
		}
	}
}

// awaitDepartures waits for the last of the shards that leave one after the other, within
// bounds. A sweep merges tables, however few rows have left: beside a move it would cost more
// than the move.
func (g *Group) awaitDepartures() {
	for begin := time.Now(); sleep(g.ctx, sweepRest+rand.N(sweepRest)); {
		moved := g.moved.Next()
		if left := sweepMost - time.Since(begin); !g.departing() || left <= 0 || !g.awaitChange(moved, min(sweepMore, left)) {
			return
		}
	}
}

// departing says whether shards are being pulled from here, or will be.
func (g *Group) departing() bool {
	n := g.States()
	return n[migrate.Leaving]+n[migrate.BePulling] > 0
}

// awaitChange waits for a change, of which the group's end is one; false if none came in time.
func (g *Group) awaitChange(moved <-chan struct{}, d time.Duration) bool {
	select {
	case <-g.ctx.Done():
	case <-moved:
	case <-time.After(d):
		return false
	}
	return true
}

// sweepOnce deletes everything that is garbage now.
func (g *Group) sweepOnce() error {
	v, p, err := g.view()
	if err != nil {
		return err
	}
	dead := machine.Garbage(v, p.view)
	v.Close()
	if err := v.Err(); err != nil {
		return err
	}
	var from []byte
	for more := len(dead) > 0; more && g.ctx.Err() == nil; {
		began := time.Now()
		if _, from, err = g.store.DeletePrefixes(dead, from, sweepRows); err != nil {
			return err
		}
		more = from != nil && sleep(g.ctx, max(sweepPause, sweepShare*time.Since(began)))
	}
	if len(dead) > 0 {
		g.swept.Wake()
	}
	return nil
}
