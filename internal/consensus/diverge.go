package consensus

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"os"
	"path/filepath"
	"sort"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/durable"
	"shardkv/internal/consensus/history"
	"shardkv/internal/version"
)

const (
	historyFile = "history"
	// historyPause is the least time between two writes of that file.
	historyPause = 50 * time.Millisecond
)

// tracker keeps the history of the log in memory, so that an introduction never waits for the disk.
type tracker struct {
	mu     sync.Mutex
	own    history.History
	caller history.History // of the latest introduction that was accepted, which precedes any snapshot
}

func (t *tracker) appended(logs ...*raft.Log) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range logs {
		e := history.Entry{Index: l.Index, Term: l.Term}
		e.Command = l.Type == raft.LogCommand && bytes.HasPrefix(l.Data, []byte{envelopeVersion, byte(Command)})
		if l.Type == raft.LogNoop && !l.AppendedAt.IsZero() { // The library begins each term with one.
			e.Stamp = l.AppendedAt.UnixNano()
		}
		t.own.Append(e)
	}
}

func (t *tracker) applied(m Meta) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.own.Applied(m.Index, m.Term, t.caller)
}

func (t *tracker) met(caller history.History) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.caller = caller
}

// History returns the history of the log.
func (r *Replica) History() history.History {
	var commit uint64
	if r.running.Load() {
		commit = r.raft.CommitIndex() // It is ahead of a machine that lags.
	}
	t := &r.fsm.history
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.own.Through(math.MaxUint64)
	h.Commit = max(h.Commit, commit)
	return h
}

// stillLeads says whether a majority confirms, after the call began, that this replica leads a term.
func (r *Replica) stillLeads(term uint64) bool {
	if !r.leads(term) {
		return false
	}
	_, err := r.ReadIndex(context.Background())
	return err == nil && r.leads(term)
}

// overwritesCommitted says whether an append would replace a committed entry. The library would
// do that, and the machine would skip the new entry. It catches a leader that has not introduced itself.
func (r *Replica) overwritesCommitted(q *raft.AppendEntriesRequest) bool {
	if !r.running.Load() || q.Entries[0].Index > r.raft.LastIndex() {
		return false
	}
	h := r.History()
	for _, l := range q.Entries {
		if term := h.TermAt(l.Index); l.Index <= h.Commit && term != 0 && term != l.Term {
			return q.Term >= r.raft.CurrentTerm() // The library ignores a former leader.
		}
	}
	return false
}

// InTouchAt says whether this replica leads, or has accepted a leader's call shortly before a
// time or since. Otherwise it may have diverged, and its indexes may mean other entries than the leader's.
func (r *Replica) InTouchAt(t time.Time) bool {
	return r.raft.State() == raft.Leader || t.Sub(r.raft.LastContact()) < leaseElections*r.c.Timing.Election
}

// loadHistory joins the file, which knows the terms that were compacted, with the log.
func (r *Replica) loadHistory() error {
	saved, err := readHistory(r.c.Dir)
	if err != nil {
		return err
	}
	first, err := r.log.FirstIndex()
	if err != nil {
		return err
	}
	last, err := r.log.LastIndex()
	if err != nil {
		return err
	}
	m := r.fsm.meta()
	t := &r.fsm.history
	t.own = saved.Through(m.Index)
	// A crash may have left a log that a snapshot has replaced, whose entries prove nothing.
	// A damaged entry is no sign of that.
	current := last > 0 && last >= m.Index && (first > m.Index || cmp.Or(r.entry(m.Index).Term, m.Term) == m.Term)
	if current {
		r.findTerms(max(first, t.own.Last()+1), m.Index)
	}
	t.applied(m)
	for i := m.Index + 1; current && i <= last; i++ {
		t.appended(r.entry(i))
	}
	t.own.Commit = max(t.own.Commit, min(saved.Commit, t.own.Last()))
	return nil
}

// findTerms adds a range of the log to the history, and reads only a few entries of each term.
func (r *Replica) findTerms(from, to uint64) {
	for from <= to {
		first := r.entry(from)
		if first.Term == 0 {
			return
		}
		more := sort.Search(int(to-from), func(i int) bool { return r.entry(from+1+uint64(i)).Term != first.Term })
		from += uint64(more)
		r.fsm.history.appended(first, &raft.Log{Index: from, Term: first.Term})
		from++
	}
}

// entry returns the zero entry for one that is missing or damaged. That fails the replica only once it is needed.
func (r *Replica) entry(index uint64) *raft.Log {
	var l raft.Log
	if r.log.GetLog(index, &l) != nil {
		return new(raft.Log)
	}
	return &l
}

// readHistory returns an empty history for a file that is missing or torn.
func readHistory(dir string) (history.History, error) {
	path := filepath.Join(dir, historyFile)
	b, err := durable.ReadSealed(path)
	if err != nil || len(b) == 0 {
		return history.History{}, nil
	}
	h, err := history.Decode(b)
	if err != nil {
		return h, version.Unknown("%s: %v", path, err)
	}
	return h, nil
}

// saveHistory keeps the committed part of the history in its file. It neither syncs nor fails,
// because a file that is old or missing only means that less is known.
func (r *Replica) saveHistory() {
	var file *os.File
	defer func() { file.Close() }()
	size := 0
	for {
		select {
		case <-r.fsm.unsaved:
		case <-r.life.down:
			return
		}
		if file == nil && r.c.Version() >= version.LogConflicts {
			file, _ = os.OpenFile(filepath.Join(r.c.Dir, historyFile), os.O_CREATE|os.O_WRONLY, 0o600)
		}
		if file != nil {
			h := r.History()
			record := durable.Seal(h.Through(h.Commit).Encode())
			if _, err := file.WriteAt(record, 0); err == nil && len(record) != size {
				size = len(record)
				_ = file.Truncate(int64(size))
			}
		}
		select {
		case <-time.After(historyPause):
		case <-r.life.down:
			return
		}
	}
}
