package raftnet

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/consensus/history"
	"shardkv/internal/version"
)

// Before a candidate or a leader makes its first call of a term on a connection, it introduces
// itself with the history of its log. The peer refuses a history that lacks something which it
// has committed, so its library never sees that caller or its term.
//
// A leader that is refused may just have been replaced. So it has a majority confirm its term,
// and then introduces itself again. If it still lacks what the peer had committed before the
// confirmation, the group has gone on without those entries, and the peer has diverged.
//
// An introduction is an append of term 0. Its entries are the first and the last of each term, without their data.

// maxIntroduction bounds the entries of an introduction.
const maxIntroduction = 2 * history.MaxTerms

var errLacks = errors.New("the caller's log lacks entries that are committed here")

// introduce presents this server's history on a connection, unless it has done so in the term.
func (n *Endpoint) introduce(c *peerConn, term uint64) error {
	if c.term == term || n.Version() < version.LogConflicts {
		return nil
	}
	err := n.present(c)
	if errors.Is(err, errRefused) && n.Confirm(term) {
		err = n.present(c)
	}
	if err == nil {
		c.term = term
	}
	return err
}

func (n *Endpoint) present(c *peerConn) error {
	h := n.History()
	if len(h.Terms) == 0 {
		return nil
	}
	return c.exchange(introduction(n.ID, h), new(raft.AppendEntriesResponse), n.Timeout)
}

// introduction names a previous entry that no log has, since an empty replica is in term 0 itself.
func introduction(sender string, h history.History) *raft.AppendEntriesRequest {
	q := &raft.AppendEntriesRequest{RPCHeader: localHeader, PrevLogEntry: math.MaxUint64, LeaderCommitIndex: h.Commit}
	q.ID = []byte(sender)
	for _, t := range h.Terms {
		q.Entries = append(q.Entries,
			&raft.Log{Index: t.First, Term: t.Number, Type: raft.LogNoop, AppendedAt: time.Unix(0, t.Stamp)},
			&raft.Log{Index: t.Last, Term: t.Number, Type: raft.LogNoop})
	}
	return q
}

// historyOf is the inverse of introduction.
func historyOf(q *raft.AppendEntriesRequest) history.History {
	h := history.History{Commit: q.LeaderCommitIndex}
	for ends := range slices.Chunk(q.Entries, 2) {
		first := ends[0]
		t := history.Term{Number: first.Term, First: first.Index, Last: ends[len(ends)-1].Index}
		if !first.AppendedAt.IsZero() {
			t.Stamp = first.AppendedAt.UnixNano()
		}
		h.Terms = append(h.Terms, t)
	}
	return h
}

// caller is what a server remembers about the other end of a connection.
type caller struct {
	refusedFor *history.History // the local history when the last introduction was refused, or nil
}

// meet answers an introduction.
func (n *Endpoint) meet(c *caller, theirs history.History) raft.RPCResponse {
	own := c.refusedFor
	confirmed := own != nil
	if !confirmed {
		own = new(n.History())
	}
	if !theirs.Lacks(*own) {
		c.refusedFor = nil
		n.Met(theirs)
		return raft.RPCResponse{Response: new(raft.AppendEntriesResponse)}
	}
	if confirmed {
		n.Diverged()
	}
	c.refusedFor = own
	return raft.RPCResponse{Error: errLacks}
}
