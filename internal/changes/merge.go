package changes

import (
	"maps"
	"slices"

	"shardkv/internal/shard"
)

// Merger orders the answers of all groups for one node. A group's records wait at the
// arrival of a shard until the donor's departure has been seen. That cannot deadlock,
// since every departure was committed before its arrival.
type Merger struct {
	shards  []place
	streams map[shard.GID]*stream
	out     Output
}

// place is where the Merger expects a shard's next record.
type place struct {
	holder shard.GID // 0 if unknown
	num    uint64    // records of groups that owned it before this config are late
}

type state uint8

const (
	following state = iota
	initial         // it has yet to start at the end of the log
	lost            // likewise, and records were missed
	down            // likewise, and the group does not answer
)

// stream is the reading of one group's log.
type stream struct {
	state  state
	cursor Cursor
	nums   []uint64 // by shard; see Holding.Num
	held   []Record // they begin with an arrival
	late   bool     // its leader has not confirmed the cursor lately, but may still have what follows
}

// Output is what listeners are told.
type Output struct {
	Records []Record
	Gap     bool // some were lost
	Late    bool // some may come late, so their shards are no longer covered
	Moved   bool // Covers, Needed or Next may have changed
}

// NewMerger returns a Merger that reads the groups from the end of their logs. Another
// group to which a shard then moves is read from its beginning.
func NewMerger(shards int, groups []shard.GID) *Merger {
	m := &Merger{shards: make([]place, shards), streams: map[shard.GID]*stream{}}
	for _, gid := range groups {
		m.stream(gid).state = initial
	}
	return m
}

func (m *Merger) stream(gid shard.GID) *stream {
	if m.streams[gid] == nil {
		m.streams[gid] = &stream{nums: make([]uint64, len(m.shards))}
	}
	return m.streams[gid]
}

func (m *Merger) groups() []shard.GID { return slices.Sorted(maps.Keys(m.streams)) }

// Next returns what to ask a group. ok is false while its records wait for another's.
func (m *Merger) Next(gid shard.GID) (req Request, ok bool) {
	s := m.stream(gid)
	return Request{GID: gid, Start: s.state != following, After: s.cursor}, len(s.held) == 0
}

// Receive takes the answer to the request that Next has returned last.
func (m *Merger) Receive(gid shard.GID, a Answer) Output {
	switch s := m.stream(gid); {
	case s.state != following:
		m.start(gid, s, a)
	case a.Lost:
		s.state, m.out.Moved = lost, true
	default:
		s.cursor, s.held = a.Next, a.Records
		m.release(gid, s)
	}
	return m.settle()
}

// Overdue notes that a group's leader has not confirmed its cursor lately. The cursor is kept,
// so nothing is lost if the group answers again in time.
func (m *Merger) Overdue(gid shard.GID) Output {
	switch s := m.stream(gid); {
	case s.state == lost:
		return m.Fail(gid)
	case s.state == initial: // Its start will be a gap.
		s.state = down
	case s.state == down || s.late:
		return Output{}
	default:
		s.late = true
	}
	m.out.Late = true
	m.out.Moved = true
	return m.settle()
}

// Confirmed ends what Overdue has begun.
func (m *Merger) Confirmed(gid shard.GID) Output {
	s := m.stream(gid)
	m.out.Moved = s.late
	s.late = false
	return m.settle()
}

// Fail gives up a group's cursor, because its leader has not confirmed it for too long.
func (m *Merger) Fail(gid shard.GID) Output {
	if s := m.stream(gid); s.state != down {
		s.state, s.held = down, nil
		m.out.Gap, m.out.Moved = true, true
	}
	return m.settle()
}

func (m *Merger) start(gid shard.GID, s *stream, a Answer) {
	m.out.Gap, m.out.Moved = s.state != initial, true
	s.state, s.cursor = following, a.Next
	for i, h := range a.Shards {
		if s.nums[i] = h.Num; h.Serves && h.Num >= m.shards[i].num {
			m.shards[i] = place{gid, h.Num}
		} else if m.shards[i].holder == gid {
			m.shards[i].holder = 0
		}
	}
}

// settle releases what has waited for the last step, and returns the output.
func (m *Merger) settle() Output {
	for again := m.out.Moved; again; {
		again = false
		for _, gid := range m.groups() {
			s := m.streams[gid]
			before := len(s.held)
			m.release(gid, s)
			again = again || len(s.held) < before
		}
	}
	out := m.out
	m.out = Output{}
	return out
}

// release passes on a group's records, up to an arrival that must wait.
func (m *Merger) release(gid shard.GID, s *stream) {
	for ; len(s.held) > 0; s.held = s.held[1:] {
		r := &s.held[0]
		m.out.Moved = m.out.Moved || r.Kind >= Departed
		switch {
		case r.Kind == Repaired:
			s.state, s.held = lost, nil
			return
		case r.Kind == Departed:
			m.depart(s, r)
		case r.Kind == Arrived:
			if !m.arrive(gid, s, r) {
				return
			}
		case s.nums[r.Shard] < m.shards[r.Shard].num: // a later owner's may have been delivered
			m.out.Gap = true
		default:
			m.out.Records = append(m.out.Records, *r)
		}
	}
	s.held = nil // an empty slice would keep the records alive
}

func (m *Merger) depart(s *stream, r *Record) {
	at := &m.shards[r.Shard]
	if s.nums[r.Shard] = r.Num; r.Num <= at.num {
		return
	}
	switch recipient := m.stream(r.Peer); {
	case recipient.state == down:
		at.holder, m.out.Gap = r.Peer, true
	case recipient.nums[r.Shard] >= r.Num: // it was started after the shard had left it again
		at.holder, m.out.Gap = 0, true
	default:
		at.holder = r.Peer
	}
}

// arrive says false if the donor may have further records of the shard.
func (m *Merger) arrive(gid shard.GID, s *stream, r *Record) bool {
	if at := &m.shards[r.Shard]; r.Num >= at.num {
		if r.Peer != 0 {
			if donor := m.stream(r.Peer); donor.nums[r.Shard] < r.Num {
				if donor.state != down {
					return false
				}
				m.out.Gap = true
			}
		}
		*at = place{gid, r.Num}
	}
	s.nums[r.Shard] = r.Num
	return true
}

// Needed returns the groups to poll, given those that the routing table has. A new one is
// left until a shard departs to it, unless it may hold one that no other group accounts for.
func (m *Merger) Needed(routed []shard.GID) (gids []shard.GID) {
	unaccounted := false
	for _, at := range m.shards {
		unaccounted = unaccounted || at.holder == 0 || m.streams[at.holder].state == down
		if at.holder != 0 {
			gids = append(gids, at.holder)
		}
	}
	for _, gid := range routed {
		if m.streams[gid] != nil {
			gids = append(gids, gid)
		} else if unaccounted {
			m.stream(gid).state = lost
		}
	}
	for gid, s := range m.streams {
		if len(s.held) > 0 {
			gids = append(gids, gid, s.held[0].Peer)
		} else if s.state == initial || s.state == lost {
			gids = append(gids, gid)
		}
	}
	slices.Sort(gids)
	return slices.Compact(gids)
}

// Covers says, by shard, whether each later write will soon be delivered, or followed by Gap or Late.
func (m *Merger) Covers() []bool {
	covers := make([]bool, len(m.shards))
	for _, s := range m.streams {
		if s.state == initial {
			return covers
		}
	}
	for i, at := range m.shards {
		covers[i] = at.holder != 0 && m.streams[at.holder].state == following && !m.streams[at.holder].late
	}
	return covers
}
