package consensus

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// transport stands between the library and the network. It reads off the followers'
// answers how far their logs match, which the library does not tell, and leaves out
// calls that would tell them nothing new.
type transport struct {
	*network

	quiet   time.Duration          // how long an append that succeeded stands in for empty ones
	grace   time.Duration          // how long an unanswered heartbeat counts as contact
	syncing *syncing               // of our own log
	left    func(term uint64) bool // says whether this server has left a term
	leads   func(term uint64) bool // says whether it leads in a term
	down    <-chan struct{}        // closed when the replica serves no more

	mu      sync.Mutex
	term    uint64
	peers   map[raft.ServerID]progress
	stand   map[raft.ServerID]standstill
	beats   map[raft.ServerID]*time.Timer // of the heartbeats that rest
	pending map[raft.ServerID]*pendingHeartbeat
	urgent  atomic.Int32  // transfers of leadership under way: no append rests
	asked   time.Time     // when a follower last asked for an index to read at
	newest  logEnd        // of our own log
	more    chan struct{} // closed when it gets an entry; nil while no append rests
}

// progress is what a follower has, by the newest append that succeeded in this term.
type progress struct {
	match  uint64    // its log agrees with ours up to here
	commit uint64    // it was told that so much is committed
	sent   time.Time // when the append was sent
}

// transport.quiet is quietCommits times Timing.Commit, but at most the election timeout
// divided by quietPart. For that long an append that succeeded stands in for empty ones;
// for up to twice as long if the follower knows everything (see due), and for heartbeats,
// which are so sent only where appends hang. A follower therefore hears nothing for half
// of the election timeout at most, or for two thirds if an append hangs.
const (
	quietCommits = 2
	quietPart    = 4
)

// newTransport makes the transport of a replica. own syncs the replica's log; follows
// says whether the replica is a follower in a term, left whether a term that it led in is
// over; voters are those of its newest configuration; admit waits until it takes more entries.
func newTransport(c Config, own *syncing, follows, left func(term uint64) bool, voters func() []raft.ServerID, admit func(any) bool) *transport {
	return &transport{
		network: newNetwork(c, follows, voters, admit),
		left:    left,
		quiet:   min(quietCommits*c.Timing.Commit, c.Timing.Election/quietPart),
		syncing: own,
		grace:   graceElections * c.Timing.Election,
		pending: map[raft.ServerID]*pendingHeartbeat{},
		peers:   map[raft.ServerID]progress{},
		stand:   map[raft.ServerID]standstill{},
		beats:   map[raft.ServerID]*time.Timer{},
	}
}

// errTermLeft ends an append that the library began to read from the log when this
// server led, one entry after the other. The next leader may have replaced some of
// them meanwhile, but not before the term has changed here.
var errTermLeft = errors.New("this server leads no more")

// AppendEntries implements raft.Transport. The library goes by the entries that q holds on return.
func (t *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	if isHeartbeat(q) {
		return t.heartbeat(id, to, q, a)
	}
	whole := *q
	if err := t.appendPart(id, to, q, a); err != nil {
		q.Entries = nil // the library reads them again
		t.awaitReturn(id, q.Term)
		return err
	}
	// The library has read all entries from disk, and would read the rest again for each
	// part. So the rest follows at once, unless a commit may be waiting for this answer.
	for a.Success && len(q.Entries) < len(whole.Entries) {
		sent := len(q.Entries)
		last, next := q.Entries[sent-1], whole
		next.PrevLogEntry, next.PrevLogTerm, next.Entries = last.Index, last.Term, whole.Entries[sent:]
		var answer raft.AppendEntriesResponse
		if last.Index > whole.LeaderCommitIndex || t.appendPart(id, to, &next, &answer) != nil || !answer.Success {
			break
		}
		q.Entries = whole.Entries[:sent+len(next.Entries)]
	}
	return nil
}

// appendPart trims q to one call and sends it, unless it tells the follower nothing new.
// It returns only once the entries are durable here too, because the library has already
// counted this server among those that have them.
func (t *transport) appendPart(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	trim(q)
	if t.left(q.Term) {
		return errTermLeft
	}
	if t.known(id, q) && t.restAppend(id, q.Term) {
		*a = raft.AppendEntriesResponse{Term: q.Term, Success: true}
		return nil
	}
	start := time.Now()
	err := t.network.AppendEntries(id, to, q, a)
	switch {
	case err == nil && a.Success:
		last := q.PrevLogEntry + uint64(len(q.Entries))
		spare := len(q.Entries) > 0 && t.spare(id, q.Term, last, last)
		t.note(id, q.Term, progress{last, q.LeaderCommitIndex, start})
		if len(q.Entries) > 0 {
			err = t.syncing.upTo(last)
		}
		if spare && err == nil {
			t.restSpare(id, q.Term, last, time.Since(start))
		}
	case len(q.Entries) > 0:
		t.vain(id, q.Term, start)
	}
	return err
}

// known says whether an append of late has told the follower all that q says.
func (t *transport) known(id raft.ServerID, q *raft.AppendEntriesRequest) bool {
	if len(q.Entries) > 0 {
		return false
	}
	p, ok := t.progress(id, q.Term)
	return ok && t.urgent.Load() == 0 && time.Since(p.sent) < t.quiet && q.PrevLogEntry == p.match && q.LeaderCommitIndex <= p.commit
}

// maxAppendBytes bounds the data of one AppendEntries call.
const maxAppendBytes = 4 << 20

// trim leaves as many entries in q as fit the bound, at least one. The library
// counts entries only: 32 large ones could take longer than Timing.RPC, and it
// would send the same again for ever. It goes by what q holds after the call.
//
// It also holds the commit index to the last entry that the call speaks of, as
// the Raft paper has it. The library's follower takes all of its log up to that
// index for committed (raft.go:1592), so also a tail of an older term beyond
// what was compared: reached if its disk refuses to truncate that tail often
// enough for the leader to step back by a whole call.
func trim(q *raft.AppendEntriesRequest) {
	size := 0
	for i, l := range q.Entries {
		if size += len(l.Data); size > maxAppendBytes && i > 0 {
			q.Entries = q.Entries[:i]
			break
		}
	}
	q.LeaderCommitIndex = min(q.LeaderCommitIndex, q.PrevLogEntry+uint64(len(q.Entries)))
}

// InstallSnapshot implements raft.Transport. It may take minutes, none of which
// count as a standstill: a copy that fails counts from its end.
func (t *transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader) error {
	t.suspend(id, q.Term)
	own := &source{Reader: data, check: func() error {
		if !t.leads(q.Term) {
			return errTermLeft
		}
		return nil
	}}
	err := t.install(id, to, q, a, own)
	t.resume(id, q.Term)
	switch {
	case err == nil && a.Success:
		t.note(id, q.Term, progress{match: q.LastLogIndex})
	case !own.failed:
		t.vain(id, q.Term, time.Now())
	}
	return err
}

// install sends a snapshot, which is written first unless the follower is away, is
// busy, or needs none.
func (t *transport) install(id raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, own *source) error {
	if e, ok := own.Reader.(*export); ok {
		needed, err := t.needs(id, to, q, a, e)
		if err != nil {
			t.awaitReturn(id, q.Term) // not after a copy that broke off, which keeps its file and the log
		}
		if !needed {
			return err
		}
		if err := e.write(q, own.check); err != nil {
			own.failed = true
			return fmt.Errorf("export snapshot: %w", err)
		}
	}
	return t.network.InstallSnapshot(id, to, q, a, own)
}

// needs asks the follower whether it has the entry that q names, and answers in its
// place if it has, or is in a later term. If it has not, its own last entry will do
// where our log goes on from that: it may have installed a snapshot whose sender had
// given it up. The library then sends what follows the entry that q and e name.
func (t *transport) needs(id raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, e *export) (bool, error) {
	has, err := t.matches(id, to, q)
	var last raft.Log
	if err == nil && !has.Success && has.LastLog < q.LastLogIndex && e.from.journal.GetLog(has.LastLog, &last) == nil {
		q.LastLogIndex, q.LastLogTerm, e.meta.Index = last.Index, last.Term, last.Index
		has, err = t.matches(id, to, q)
	}
	if err != nil {
		return false, err
	}
	*a = raft.InstallSnapshotResponse{Term: has.Term, Success: has.Success}
	return !has.Success && has.Term <= q.Term, nil
}

// matches asks the follower whether its log has the last entry of q. Like the
// snapshot, the question waits for the main goroutine of its library.
func (t *transport) matches(id raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest) (has raft.AppendEntriesResponse, err error) {
	last := &raft.AppendEntriesRequest{RPCHeader: q.RPCHeader, Term: q.Term, PrevLogEntry: q.LastLogIndex, PrevLogTerm: q.LastLogTerm}
	err = t.insist(func() error { return t.network.AppendEntries(id, to, last, &has) })
	return has, err
}

const (
	// copyRate bounds how fast a snapshot is sent, in bytes a second: at full speed it
	// keeps the disks from the logs beside it, at both ends. 1 GiB takes half a minute. The
	// bound ends where the snapshot would come too late (export.late).
	copyRate = 32 << 20
	// copySlack is how much of a delay is made up for: timers are late on a busy machine.
	copySlack = 100 * time.Millisecond
	// copyPause is the shortest delay that is worth a timer; about 1 MiB is sent at once.
	copyPause = 30 * time.Millisecond
)

// source is a snapshot of the leader; a failure to read it is not the follower's.
type source struct {
	io.Reader
	check  func() error // ends it: a follower that reads on hears no other leader
	failed bool
	paid   time.Time // what was read takes until then at copyRate
}

func (s *source) Read(p []byte) (n int, err error) {
	if err = s.check(); err == nil {
		n, err = s.Reader.Read(p)
	}
	s.failed = s.failed || err != nil && err != io.EOF
	if earliest := time.Now().Add(-copySlack); s.paid.Before(earliest) {
		s.paid = earliest
	}
	s.paid = s.paid.Add(time.Duration(n) * time.Second / copyRate)
	if wait := time.Until(s.paid); wait >= copyPause {
		if e, ok := s.Reader.(*export); ok && e.late() {
			s.paid = time.Now()
		} else {
			time.Sleep(wait)
		}
	}
	return n, err
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	if q.LeadershipTransfer && t.isNonvoter() { // no transfer, see campaignAsNonvoter: it must not depose a leader
		plain := *q
		plain.LeadershipTransfer, q = false, &plain
	}
	return t.insist(func() error { return t.network.RequestVote(id, to, q, a) })
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse) error {
	return t.insist(func() error { return t.network.RequestPreVote(id, to, q, a) })
}

// TimeoutNow implements raft.Transport.
func (t *transport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse) error {
	return t.insist(func() error { return t.network.TimeoutNow(id, to, q, a) })
}

// insist repeats a call that fails at once, as often as it may have met an
// idle connection from before the peer restarted: the library takes such a
// failure for a vote denied and waits a whole election timeout. A vote asked
// for twice is granted twice.
func (t *transport) insist(call func() error) error {
	start := time.Now()
	err := call()
	for range connPool {
		if err == nil || time.Since(start) > t.quiet {
			break
		}
		err = call()
	}
	return err
}

func (t *transport) note(id raft.ServerID, term uint64, p progress) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.reach(term) {
		t.peers[id] = p
		delete(t.stand, id)
		if beat := t.beats[id]; beat != nil {
			beat.Reset(t.untilBeat(p))
		}
	}
}

// reach forgets older terms, and says whether term is the newest; t.mu is held.
func (t *transport) reach(term uint64) bool {
	if term > t.term {
		t.term = term
		clear(t.peers)
		clear(t.stand)
	}
	return term == t.term
}

// progress returns what is known of id in term.
func (t *transport) progress(id raft.ServerID, term uint64) (progress, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p, ok := t.peers[id]
	return p, ok && t.term == term
}
