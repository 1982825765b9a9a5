package raftnet

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/wake"
)

// Transport implements raft.Transport. It learns each follower's match index from its answers,
// which the library does not expose, and skips calls that carry no news.
type Transport struct {
	*Endpoint

	quiet      time.Duration // how long an append that succeeded stands in for empty ones
	skipFailed sync.Map      // by follower, the last term in which skipAhead failed

	mu           sync.Mutex
	term         uint64
	peers        map[raft.ServerID]progress
	stalls       map[raft.ServerID]stall
	links        map[raft.ServerID]link
	beats        map[raft.ServerID]*time.Timer // of the delayed heartbeats
	urgent       atomic.Int32                  // transfers of leadership under way: no append is delayed
	followerRead time.Time                     // when a follower last asked for an index to read at
	newest       logEnd                        // of our own log
	more         wake.Signal                   // it got an entry
}

// Transport.quiet is quietCommits times Config.Commit, but at most the election timeout
// divided by quietPart. For that long an append that succeeded stands in for empty ones;
// for up to twice as long if the follower knows everything, and for heartbeats,
// which are so sent only where appends hang. A follower therefore hears nothing for half
// of the election timeout at most, or for two thirds if an append hangs.
const (
	quietCommits = 2
	quietPart    = 4
)

// New returns a transport that serves c.Streams until Close.
func New(c Config) *Transport {
	t := &Transport{
		Endpoint: newEndpoint(c),
		quiet:    min(quietCommits*c.Commit, c.Election/quietPart),
		peers:    map[raft.ServerID]progress{},
		stalls:   map[raft.ServerID]stall{},
		links:    map[raft.ServerID]link{},
		beats:    map[raft.ServerID]*time.Timer{},
	}
	t.loops.Go(t.watchLeader)
	return t
}

// errTermLeft ends an append that the library began to read from the log when this
// server led, one entry after the other. The next leader may have replaced some of
// them meanwhile, but not before the term has changed here.
var errTermLeft = errors.New("this server leads no more")

// AppendEntries implements raft.Transport. The library goes by the entries that q holds on return.
func (t *Transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	t.startProbe(id, to, q)
	if isHeartbeat(q) {
		return t.heartbeat(id, to, q, a)
	}
	whole := *q
	wasAway := t.wasAway(id, q.Term)
	if err := t.appendPart(id, to, q, a); err != nil {
		q.Entries = nil // the library reads them again
		t.awaitReachable(id, q.Term)
		return err
	}
	if wasAway && a.Success && t.skipAhead(id, to, q) {
		return nil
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
func (t *Transport) appendPart(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	trim(q)
	if t.Left(q.Term) {
		return errTermLeft
	}
	if t.redundant(id, q) && t.delayEmptyAppend(id, q.Term) {
		*a = raft.AppendEntriesResponse{Term: q.Term, Success: true}
		return nil
	}
	start := time.Now()
	err := t.Endpoint.AppendEntries(id, to, q, a)
	switch {
	case err == nil && a.Success:
		last := q.PrevLogEntry + uint64(len(q.Entries))
		batch := len(q.Entries) > 0 && t.canBatch(id, q.Term, last, last)
		t.recordProgress(id, q.Term, progress{match: last, commit: q.LeaderCommitIndex, sent: start, heard: time.Now()})
		if len(q.Entries) > 0 {
			err = t.WaitDurable(last)
		}
		if batch && err == nil {
			t.delayForBatch(id, q.Term, last, time.Since(start))
		}
	case len(q.Entries) > 0:
		t.recordFailure(id, q.Term, start)
	}
	return err
}

// redundant reports whether a recent append has told the follower everything in q.
func (t *Transport) redundant(id raft.ServerID, q *raft.AppendEntriesRequest) bool {
	if len(q.Entries) > 0 {
		return false
	}
	p, ok := t.progress(id, q.Term)
	return ok && t.urgent.Load() == 0 && time.Since(p.sent) < t.quiet && q.PrevLogEntry == p.match && q.LeaderCommitIndex <= p.commit
}

// trim cuts q to MaxAppendBytes, but keeps at least one entry. The library counts only entries,
// and would repeat a call that is too large for its timeout for ever.
//
// It also caps the commit index at the call's last entry, as the Raft paper does. The library's
// follower would otherwise commit a stale tail beyond what was compared.
func trim(q *raft.AppendEntriesRequest) {
	size := 0
	for i, l := range q.Entries {
		if size += len(l.Data); size > MaxAppendBytes && i > 0 {
			q.Entries = q.Entries[:i]
			break
		}
	}
	q.LeaderCommitIndex = min(q.LeaderCommitIndex, q.PrevLogEntry+uint64(len(q.Entries)))
}

// retryStale repeats a call that fails at once, since each pooled connection may be stale. The
// library would count the failure as a denied vote or a missed heartbeat. The call must be
// idempotent.
func (t *Transport) retryStale(call func() error) error {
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
