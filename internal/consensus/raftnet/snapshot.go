package raftnet

import (
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/consensus/snapshot"
	"shardkv/internal/version"
)

// wasAway says whether a follower is new to this term, or has taken no append for a while.
// One that has just installed a snapshot was not away, or it might get one after the other.
func (t *Transport) wasAway(id raft.ServerID, term uint64) bool {
	p, known := t.progress(id, term)
	return !known || !p.sent.IsZero() && time.Since(p.sent) > t.Timeout
}

// skipAhead follows an accepted append with a snapshot, if that is cheaper than the rest of the log.
// The library would send one only for entries that are compacted. It goes on after the last entry
// of q, so after a failure the follower gets the log, for the rest of the term.
func (t *Transport) skipAhead(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest) bool {
	if failedIn, _ := t.skipFailed.Load(id); failedIn == q.Term || t.Version() < version.LinkProbes {
		return false
	}
	e := t.Shortcut(q.PrevLogEntry+uint64(len(q.Entries)), q.PrevLogEntry == 0)
	if e == nil {
		return false
	}
	defer e.Close()
	request := raft.InstallSnapshotRequest{RPCHeader: q.RPCHeader, SnapshotVersion: snapshot.Optional, Term: q.Term}
	var a raft.InstallSnapshotResponse
	if t.InstallSnapshot(id, to, &request, &a, e) != nil || !a.Success {
		t.skipFailed.Store(id, q.Term)
		return false
	}
	q.Entries = []*raft.Log{{Index: request.LastLogIndex}}
	return true
}

// InstallSnapshot implements raft.Transport. The time that it takes does not count as a stall.
func (t *Transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader) error {
	t.beginSnapshot(id, q.Term)
	own := &throttledReader{Reader: data, check: func() error {
		if !t.Leads(q.Term) {
			return errTermLeft
		}
		return nil
	}}
	err := t.install(id, to, q, a, own)
	t.endSnapshot(id, q.Term)
	switch {
	case err == nil && a.Success:
		t.recordProgress(id, q.Term, progress{match: q.LastLogIndex})
	case !own.failed:
		t.recordFailure(id, q.Term, time.Now())
	}
	return err
}

// install sends a snapshot unless the follower is away, is busy, or needs none.
func (t *Transport) install(id raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, own *throttledReader) error {
	if e, ok := own.Reader.(*snapshot.Export); ok {
		needed, err := t.needsSnapshot(id, to, q, a, e)
		if err != nil {
			t.awaitReachable(id, q.Term) // not after a copy that broke off, which keeps its view and the log
		}
		if !needed {
			return err
		}
		if err := e.Prepare(q); err != nil {
			own.failed = true
			return fmt.Errorf("export snapshot: %w", err)
		}
	}
	return t.sendSnapshot(to, q, a, own)
}

// needsSnapshot asks the follower for the entry that q names, and then tries the follower's own
// last entry: it may have installed a snapshot after the sender timed out. If either matches,
// or the follower is in a later term, it fills in the answer and no snapshot is sent.
func (t *Transport) needsSnapshot(id raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, e *snapshot.Export) (bool, error) {
	if q.LastLogIndex == 0 { // skipAhead has decided.
		return true, nil
	}
	has, err := t.matches(id, to, q)
	if err == nil && !has.Success && e.Rewind(q, has.LastLog) {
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
func (t *Transport) matches(id raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest) (has raft.AppendEntriesResponse, err error) {
	last := &raft.AppendEntriesRequest{RPCHeader: q.RPCHeader, Term: q.Term, PrevLogEntry: q.LastLogIndex, PrevLogTerm: q.LastLogTerm}
	err = t.retryStale(func() error { return t.Endpoint.AppendEntries(id, to, last, &has) })
	return has, err
}

const (
	// snapshotRate bounds how fast a snapshot is sent, in bytes a second: at full speed it
	// keeps the disks from the logs beside it, at both ends. 1 GiB takes half a minute. The
	// bound ends where the snapshot would come too late (Export.Late).
	snapshotRate = 32 << 20
	// rateSlack is how much of a delay is made up for: timers are late on a busy machine.
	rateSlack = 100 * time.Millisecond
	// minRateDelay is the shortest delay that is worth a timer; about 1 MiB is sent at once.
	minRateDelay = 30 * time.Millisecond
)

// throttledReader reads the leader's snapshot at snapshotRate. It records read errors, which
// are not the follower's fault.
type throttledReader struct {
	io.Reader
	check  func() error // ends it: a follower that reads on hears no other leader
	failed bool
	paid   time.Time // what was read takes until then at snapshotRate
}

func (s *throttledReader) Read(p []byte) (n int, err error) {
	if err = s.check(); err == nil {
		n, err = s.Reader.Read(p)
	}
	s.failed = s.failed || err != nil && err != io.EOF
	if earliest := time.Now().Add(-rateSlack); s.paid.Before(earliest) {
		s.paid = earliest
	}
	s.paid = s.paid.Add(time.Duration(n) * time.Second / snapshotRate)
	if wait := time.Until(s.paid); wait >= minRateDelay {
		if e, ok := s.Reader.(*snapshot.Export); ok && e.Late() {
			s.paid = time.Now()
		} else {
			time.Sleep(wait)
		}
	}
	return n, err
}
