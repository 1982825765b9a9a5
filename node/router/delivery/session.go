package delivery

import (
	"context"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
)

const (
	// SilentAfter is how long a leader may answer no call, unless its node answers the polls
	// of the table. A slow leader does, and a frozen or unreachable one does not.
	SilentAfter = 2 * time.Second
	silentCheck = SilentAfter / 8
)

// leaderSession is the time during which one node leads a group, as far as this node knows. When it
// ends, the calls on their way to that node end in doubt, to be repeated at the successor at
// once: a host that hangs answers nothing for long.
type leaderSession struct {
	d        *Dispatcher
	gid      shard.GID
	node     string
	ctx      context.Context
	cancel   context.CancelFunc
	timeouts wake.Timeouts
	expiries expiries

	mu        sync.Mutex
	calls     int       // on their way
	answered  time.Time // of the last answer
	owing     time.Time // since then the node has owed an answer and given none; or zero
	watching  bool      // watch will be called
	deadlines map[time.Time]context.Context
}

func (d *Dispatcher) session(gid shard.GID) *leaderSession {
	v, _ := d.sessions.Load(gid)
	s, _ := v.(*leaderSession)
	return s
}

// sessionOf returns the session of a node, and ends that of any other.
func (d *Dispatcher) sessionOf(gid shard.GID, node string) *leaderSession {
	for {
		if old := d.session(gid); old != nil && old.node == node {
			return old
		} else if old != nil {
			old.close()
		}
		s := &leaderSession{d: d, gid: gid, node: node, deadlines: map[time.Time]context.Context{}}
		s.ctx, s.cancel = context.WithCancel(d.ctx)
		if _, lost := d.sessions.LoadOrStore(gid, s); lost {
			s.cancel()
		}
	}
}

func (s *leaderSession) close() {
	s.d.sessions.CompareAndDelete(s.gid, s)
	s.cancel()
}

// followLeaders ends the sessions of nodes that no longer lead.
func (d *Dispatcher) followLeaders() {
	for _, v := range d.sessions.Range {
		s := v.(*leaderSession)
		if node, _ := d.table.Leader(s.gid); node != "" && node != s.node {
			s.close()
		}
	}
}

// begin returns the context of a call; see Message.Until. Calls share their contexts, since a
// timer for each would cost more than the rest of the router.
func (s *leaderSession) begin(until time.Time) context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls++
	if s.owing.IsZero() {
		s.owing = time.Now()
	}
	if !s.watching {
		s.watching = true
		time.AfterFunc(SilentAfter, s.watch)
	}
	if until.IsZero() {
		least := max(s.d.timeout, SilentAfter) // no client's timeout bounds a transaction's clean-up
		return s.timeouts.Context(s.ctx, least, least+least/8)
	}
	if ctx := s.deadlines[until]; ctx != nil {
		return ctx
	}
	ctx, cancel := context.WithDeadline(s.ctx, until)
	s.deadlines[until] = ctx
	context.AfterFunc(ctx, func() {
		cancel()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.deadlines, until)
	})
	return ctx
}

// end ends a call.
func (s *leaderSession) end(answered bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls--
	if !answered {
		return
	}
	s.answered, s.owing = time.Now(), time.Time{}
	if s.calls > 0 {
		s.owing = s.answered
	}
}

func (s *leaderSession) answeredWithin(d time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.answered) < d
}

// watch ends the session of a silent node. It runs only while an answer is owed.
func (s *leaderSession) watch() {
	if s.ctx.Err() == nil && s.silent(slices.Contains(s.d.table.Replicas(s.gid), s.node)) {
		s.d.table.NotLeader(s.gid, s.node, "")
		s.close()
	}
}

// silent says whether the node is, and otherwise arranges the next look.
func (s *leaderSession) silent(answersPolls bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch left := SilentAfter - time.Since(s.owing); {
	case s.owing.IsZero(), answersPolls && s.calls == 0:
		s.owing, s.watching = time.Time{}, false
	case left > 0:
		time.AfterFunc(left, s.watch)
	case answersPolls:
		time.AfterFunc(silentCheck, s.watch)
	default:
		return true
	}
	return false
}
