package consensus

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/wake"
	"shardkv/internal/consensus/snapshot"
)

// Status is a snapshot of a replica, for display and for reconciling.
type Status struct {
	LeaderID        string // "" if none is known
	Term            uint64
	Leading         bool // this replica is the leader
	Ready           bool // leading, and the term's start is applied: reads and proposals are served
	Commit, Applied uint64
	FirstLog        uint64 // 0 in an empty log, and once the replica is down
	LastLog         uint64
	LogBytes        int64    // estimate
	Servers         []Server // of the newest configuration, maybe not committed
	MembershipIndex uint64   // of the newest configuration applied
	Failed          error    // why the replica failed; nil while it works
	NoRoom          bool     // the last snapshot did not fit on this disk
	Shortfall       int64    // the bytes that it is known to lack

	applied []byte // the configuration at MembershipIndex
}

// Committed says whether Servers is the configuration that is applied, so that no change is under way.
func (s Status) Committed() bool {
	c, err := snapshot.DecodeMembership(s.applied)
	return err == nil && slices.EqualFunc(serversOf(c), s.Servers, func(a, b Server) bool { return a.ID == b.ID && a.Voter == b.Voter })
}

// standing is the part of a status whose changes are told: see Replica.changes.
type standing struct {
	leader         string
	term           uint64
	leading, ready bool
}

func (r *Replica) standing() standing {
	if r.life.isDown() {
		return standing{}
	}
	_, id := r.raft.LeaderWithID()
	s := standing{leader: string(id), term: r.raft.CurrentTerm()}
	s.leading = r.raft.State() == raft.Leader && s.term == r.raft.CurrentTerm()
	s.ready = s.leading && r.fsm.term.Load() == s.term
	return s
}

// lead returns the term this replica leads and is ready in.
func (r *Replica) lead() (term uint64, ready bool) {
	s := r.standing()
	return s.term, s.ready
}

// follows says whether this replica is a follower in a term.
func (r *Replica) follows(term uint64) bool {
	return r.running.Load() && r.raft.State() == raft.Follower && r.raft.CurrentTerm() == term
}

// leaderless says whether this replica is a follower that knows no leader.
func (r *Replica) leaderless() bool {
	return r.running.Load() && r.raft.State() == raft.Follower && r.standing().leader == ""
}

// leads says whether this replica is the leader of a term.
func (r *Replica) leads(term uint64) bool {
	return r.running.Load() && r.raft.State() == raft.Leader && r.raft.CurrentTerm() == term
}

// left says whether this replica is in another term than one that it led in.
func (r *Replica) left(term uint64) bool {
	return r.running.Load() && r.raft.CurrentTerm() != term
}

// LastTerm returns the term of the last entry, in the log or in a snapshot.
func (r *Replica) LastTerm() uint64 {
	stats := r.raft.Stats()
	logged, _ := strconv.ParseUint(stats["last_log_term"], 10, 64)
	compacted, _ := strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	return max(logged, compacted)
}

// Status returns the present state. It does not block.
func (r *Replica) Status() Status {
	s, m := r.standing(), r.fsm.meta()
	var first, last uint64
	r.life.whileUp(func() { // raft-wal panics when it is read while it closes
		first, _ = r.log.FirstIndex()
		last, _ = r.log.LastIndex()
	})
	servers := serversOf(r.raft.GetConfiguration().Configuration())
	for i := range servers {
		if s.leading {
			servers[i].StandsStill = r.trans.StalledFor(servers[i].ID, s.term)
			servers[i].LosesPackets = r.trans.LosesPackets(raft.ServerID(servers[i].ID))
		}
	}
	shortfall, noRoom := r.snaps.Shortfall()
	return Status{
		LeaderID: s.leader, Term: s.term, Leading: s.leading, Ready: s.ready,
		Commit: r.raft.CommitIndex(), Applied: m.Index,
		FirstLog: first, LastLog: last, LogBytes: r.log.Sizes().Total(),
		Servers: servers, MembershipIndex: m.MembershipIndex, applied: m.Membership,
		Failed: r.life.why(), NoRoom: noRoom, Shortfall: shortfall,
	}
}

// WhileLeading calls lead whenever this replica has become ready to lead a term, and the
// function that lead returned once it leads that term no more. It returns when ctx
// ends, or after it has told failed why the replica failed; see Failed. Only one may run.
func (r *Replica) WhileLeading(ctx context.Context, lead func(term uint64) (stop func()), failed func(error)) {
	var term uint64
	stop := func() {}
	defer func() { stop() }()
	for {
		select {
		case <-ctx.Done():
			return
		case err := <-r.life.failed:
			failed(err)
			return
		case <-r.changes:
		}
		now, ready := r.lead()
		if ready && now == term {
			continue
		}
		stop()
		stop, term = func() {}, 0
		if ready {
			stop, term = lead(now), now
		}
	}
}

// observations bounds what waits between the library and follow; more are
// dropped, for one wake-up is enough.
const observations = 4

// follow watches leadership, tells of it, and begins each term that this
// replica leads.
func (r *Replica) follow() {
	ch := make(chan raft.Observation, observations)
	o := raft.NewObserver(ch, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.RaftState, raft.LeaderObservation:
			return true
		}
		return false
	})
	r.raft.RegisterObserver(o)
	defer r.raft.DeregisterObserver(o)
	var was standing
	begun := make(chan struct{}, 1) // holds a token while a beginner runs
	for {
		now := r.standing()
		if now != was {
			r.c.Log.Info("leadership", "server", r.c.ID, "leader", now.leader, "term", now.term, "leading", now.leading, "ready", now.ready)
			was = now
			wake.Poke(r.changes)
			r.tellLed()
		}
		if now.leading && !now.ready {
			select {
			case begun <- struct{}{}:
				r.begin(begun)
			default:
			}
		}
		select {
		case <-ch:
		case <-r.fsm.started:
		case <-r.life.down:
			r.tellLed()
			return
		}
	}
}

func (r *Replica) tellLed() {
	if r.c.Metrics.Led != nil {
		r.c.Metrics.Led()
	}
}

// beginRetry is the pause between attempts to begin a term.
const beginRetry = 20 * time.Millisecond

// begin proposes TermStart until it is applied or leadership is gone. The
// library's own no-op never reaches the machine, and a Barrier leaves no index
// that the machine would see: without TermStart a reader of an idle new leader
// would wait for ever. A leader without a vote was elected only to pass its log on,
// and hands over instead.
func (r *Replica) begin(done <-chan struct{}) {
	if r.life.enter() != nil {
		return
	}
	go func() {
		defer r.life.calls.Done()
		defer func() {
			<-done
			wake.Poke(r.fsm.started) // look again: leadership may have come back
		}()
		for {
			switch now := r.standing(); {
			case !now.leading:
				return
			case !slices.Contains(r.voterIDs(), raft.ServerID(r.c.ID)):
				_ = r.Transfer(context.Background()) // tried again while it leads
			case now.ready:
				return
			default:
				if f := r.apply(seal(TermStart, nil)); r.judge(f.Error(), f.Response) == nil {
					return
				}
			}
			select {
			case <-time.After(beginRetry):
			case <-r.life.down:
				return
			}
		}
	}()
}

// mayOverlap reports whether entries may be replicated while they are being synced here. The
// library counts this server once they are written. That is safe only if a majority also needs
// a follower, whose answer the transport holds back until the sync is done. Configurations
// change who counts, so they are synced at once.
func (r *Replica) mayOverlap(logs []*raft.Log) bool {
	if !r.running.Load() || r.raft.State() != raft.Leader {
		return false
	}
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			return false
		}
	}
	return len(r.voterIDs()) > 1
}
