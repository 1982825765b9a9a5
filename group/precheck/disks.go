package precheck

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
)

// Disk is what a node says of its file system; see group.Disk.
type Disk struct {
	Free               int64
	Short, Full, Hangs bool
}

// lastWord is for how long the leader believes what a voter said of its disk if the
// voter does not answer again. Busy nodes miss a report now and then. If a voter
// that was short of space did not count in between, clients would see their commands
// refused and accepted by turns.
const lastWord = 3 * time.Second

// Disks is what a replica knows of the disks under its group.
type Disks struct {
	Self  string                     // this replica's server id
	Own   func() Disk                // called for every message of commands
	Name  func(server string) string // of its node
	Alarm wake.Signal                // this replica has become stuck, or its disk hangs

	stuck  atomic.Bool            // this replica cannot apply what is committed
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

// SetStuck notes that what is committed cannot be applied for want of space, or can
// again.
func (s *Disks) SetStuck(stuck bool) {
	if s.stuck.Swap(stuck) != stuck && stuck {
		s.Alarm.Wake()
	}
}

// take records what the other voters have just said of their disks, forgets what was
// said longer than lastWord ago, and sums up the rest.
func (s *Disks) take(heard map[string]Disk, voters int, now time.Time) *others {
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

// Forget ends what was heard as leader.
func (s *Disks) Forget() {
	s.others.Store(nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.told = nil
}

// Hear takes what the other voters say of their disks. If one of them has become short
// of space it returns the reason, for the log.
func (s *Disks) Hear(heard map[string]Disk, voters int) (news string) {
	o := s.take(heard, voters, time.Now())
	if before := s.others.Swap(o); o.short && (before == nil || !before.short) {
		return s.reason(o.server, o.disk)
	}
	return ""
}

// Shortage says why commands that add data are refused; "" if they are not. all says that no
// command can be executed, not even one that frees space, because this replica cannot apply
// it or no majority can.
func (s *Disks) Shortage() (why string, all bool) {
	own, o := s.Own(), s.others.Load()
	all = s.stuck.Load() || own.Full || o != nil && o.voters-o.full <= o.voters/2
	switch {
	case o != nil && o.short && !own.Short:
		return s.reason(o.server, o.disk), all
	case all || own.Short:
		return s.reason(s.Self, own), all
	}
	return "", false
}

func (s *Disks) reason(server string, d Disk) string {
	return fmt.Sprintf("disk space is short on %s, %d MiB are free", s.Name(server), d.Free>>20)
}

// Stuck says whether this replica waits for space to apply what is committed.
func (s *Disks) Stuck() bool { return s.stuck.Load() }
