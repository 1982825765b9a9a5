package group

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/wake"
)

// Disk is what a node says of the file system that holds its replicas.
type Disk struct {
	Free  int64 // bytes that may still be used
	Short bool  // so few that no data should be added
	Full  bool  // so few that replicas cannot apply anything
	Hangs bool  // a write has waited for seconds and not returned
}

// lastWord is for how long the leader believes what a voter said of its disk if the
// voter does not answer again. Busy nodes miss an exchange now and then. If a voter
// that was short of space did not count in between, clients would see their commands
// refused and accepted by turns.
const lastWord = 3 * exchangeEvery

// space is what a replica knows of the disks under its group.
type space struct {
	stuck  atomic.Bool            // this replica cannot apply what is committed
	woken  wake.Signal            // stuck has become true, or Disk.Hangs
	others atomic.Pointer[others] // as leader; nil: nothing known yet, or no leader

	mu   sync.Mutex
	told map[string]word // by server id: the last word of each other voter, in this term
}

type word struct {
	Disk
	at time.Time
}

// others is what the other voters say of their disks.
type others struct {
	voters int    // of the group
	full   int    // how many of them have a full disk
	short  bool   // at least one is short of space
	server string // of those, the one with the least
	disk   Disk   // what it said
}

// setStuck notes that what is committed cannot be applied for want of space, or can
// again.
func (s *space) setStuck(stuck bool) {
	if s.stuck.Swap(stuck) != stuck && stuck {
		s.woken.Wake()
	}
}

// take records what the other voters have just said of their disks, forgets what was
// said longer than lastWord ago, and sums up the rest.
func (s *space) take(heard map[string]Disk, voters int, now time.Time) *others {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.told == nil {
		s.told = map[string]word{}
	}
	for id, disk := range heard {
		s.told[id] = word{disk, now}
	}
	o := &others{voters: voters}
	for id, w := range s.told {
		if now.Sub(w.at) > lastWord {
			delete(s.told, id)
			continue
		}
		if w.Full {
			o.full++
		}
		if w.Short && (!o.short || w.Free < o.disk.Free || w.Free == o.disk.Free && id < o.server) {
			o.short, o.server, o.disk = true, id, w.Disk
		}
	}
	return o
}

// forget ends what was heard as leader.
func (s *space) forget() {
	s.others.Store(nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.told = nil
}

// hear is told what the other voters say of their disks, and logs when one of them
// becomes short of space.
func (g *Group) hear(heard map[string]Disk, voters int) {
	o := g.space.take(heard, voters, time.Now())
	before := g.space.others.Swap(o)
	if o.short && (before == nil || !before.short) {
		g.cfg.Log.Warn("commands that add data are refused", "group", g.cfg.Machine.GID, "reason", g.shortage(o.server, o.disk))
	}
}

func (g *Group) shortage(server string, d Disk) string {
	return fmt.Sprintf("disk space is short on %s, %d MiB are free", g.nameOf(server), d.Free>>20)
}

// Shortage says in words why this replica, as leader, refuses commands that add
// data; "" if it does not.
//
// One voter that is short of space is reason enough. When its disk is full it applies
// nothing more, and still counts for the majority, since it holds the entries in its
// log. So nobody would notice until another voter fails. Then the group would stop, and
// what the full one has yet to apply might not fit its disk.
func (g *Group) Shortage() string {
	text, _ := g.lacks()
	return text
}

// lacks returns the text of Shortage. all says that no command can be executed, not even
// one that frees space, because this replica cannot apply it or no majority can.
func (g *Group) lacks() (text string, all bool) {
	own, o := g.cfg.Disk(), g.space.others.Load()
	all = g.space.stuck.Load() || own.Full
	if o != nil {
		all = all || o.voters-o.full <= o.voters/2
	}
	switch {
	case all || own.Short:
		if o != nil && o.short && !own.Short {
			return g.shortage(o.server, o.disk), all
		}
		return g.shortage(g.cfg.ServerID, own), all
	case o != nil && o.short:
		return g.shortage(o.server, o.disk), false
	}
	return "", false
}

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
