package consensus

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/wire"
)

// Consumer implements raft.Transport.
func (n *network) Consumer() <-chan raft.RPC { return n.requests }

// SetHeartbeatHandler implements raft.Transport. The library's handler is not used:
// it runs beside the library's main goroutine and changes the term under it, so
// that a leader which was replaced appends entries in the term of the next one
// (hashicorp/raft#695).
func (n *network) SetHeartbeatHandler(func(raft.RPC)) {}

// accept serves each connection until the streams are closed.
func (n *network) accept() {
	for {
		c, err := n.streams.Accept()
		if err != nil {
			return
		}
		n.loops.Go(func() { n.serve(c) })
	}
}

// serve answers the calls of one connection, one after the other. A call's memory
// is never used again: its entries go to the log, and who answers late, or twice,
// must not answer the next call.
func (n *network) serve(c net.Conn) {
	defer c.Close()
	in := bufio.NewReaderSize(c, connBuffer)
	var out []byte
	for {
		q, err := readRequest(in)
		if errors.Is(err, wire.ErrMalformed) {
			n.log.Warn("a call of a peer is refused", "from", c.RemoteAddr(), "reason", err)
			c.Write(appendAnswer(nil, raft.RPCResponse{Error: err})) // or it learns nothing
		}
		if err != nil {
			return
		}
		answer := make(chan raft.RPCResponse, 1)
		rpc := raft.RPC{Command: q, RespChan: answer}
		install, isSnapshot := q.(*raft.InstallSnapshotRequest)
		if isSnapshot {
			// Twice its size: the machine makes its new state beside the file.
			if err := n.room(2 * install.Size); err != nil {
				n.log.Warn("a snapshot is refused", "from", c.RemoteAddr(), "reason", err)
				return
			}
			rpc.Reader = io.LimitReader(&steady{conn: c, in: in, wait: n.timeout}, install.Size)
		}
		if !n.hand(rpc) {
			return
		}
		select {
		case a := <-answer:
			out = appendAnswer(out[:0], a)
			if vote, ok := a.Response.(*raft.RequestPreVoteResponse); ok && !vote.Granted {
				n.campaignAsNonvoter()
			}
		case <-n.closed:
			return
		}
		if _, err := c.Write(out); err != nil || isSnapshot {
			return
		}
	}
}

// hand gives a call to the library, false if it did not take it. The
// library's main goroutine may be busy with its disk, so a heartbeat that changes
// nothing is answered before it hears of it.
func (n *network) hand(rpc raft.RPC) bool {
	switch q := rpc.Command.(type) {
	case *raft.RequestPreVoteRequest:
		n.vouch(&q.RPCHeader)
	case *raft.RequestVoteRequest:
		if !q.LeadershipTransfer { // a handover skips the pre-vote, so a removed server could depose a leader
			n.vouch(&q.RPCHeader)
		}
	}
	q, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !n.admit(rpc.Command) {
		return false
	}
	if !ok || !isHeartbeat(q) || !n.follows(q.Term) {
		return n.pass(rpc)
	}
	rpc.Respond(&raft.AppendEntriesResponse{Term: q.Term, Success: true}, nil)
	select {
	case n.beats <- q:
	default: // it has yet to hear of the one before
	}
	return true
}

// vouch has the library judge a candidate by its term and its log alone (Raft thesis, 4.1). It
// refuses one that is no voter as far as this server knows; but that one may have been promoted
// since, and be the only one who can win. The library looks up the ID, and gives its vote to Addr.
func (n *network) vouch(candidate *raft.RPCHeader) {
	if voters := n.voters(); len(voters) > 0 {
		candidate.ID = []byte(voters[0])
	}
}

// campaignAsNonvoter starts an election if this server has no leader and is no voter in its
// own configuration. It has just refused a candidate that counts on its vote, so it may hold the
// only log that can win (Raft thesis, 4.2.2). The library would never let it campaign, but does
// so on TimeoutNow, and rightly leaves out its own vote.
func (n *network) campaignAsNonvoter() {
	if n.isNonvoter() && n.leaderless() {
		q := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
		n.pass(raft.RPC{Command: q, RespChan: make(chan raft.RPCResponse, 1)})
	}
}

// isNonvoter reports whether this server has a configuration, and no vote in it.
func (n *network) isNonvoter() bool {
	voters := n.voters()
	return len(voters) > 0 && !slices.Contains(voters, raft.ServerID(n.id))
}

// tellBeats lets the library know who leads, and that it is not silent.
func (n *network) tellBeats() {
	for {
		select {
		case q := <-n.beats:
			n.pass(raft.RPC{Command: q, RespChan: make(chan raft.RPCResponse, 1)})
		case <-n.closed:
			return
		}
	}
}

// pass returns false if the library takes the call no sooner than its peer gives it
// up: with a full disk it may take none for hours, and each would be kept in memory.
func (n *network) pass(rpc raft.RPC) bool {
	select {
	case n.requests <- rpc:
		return true
	default:
	}
	select {
	case n.requests <- rpc:
		return true
	case <-time.After(n.timeout):
		return false
	case <-n.closed:
		return false
	}
}

// steady is the data of a snapshot, an error if none comes for as long as a call may
// take. The library's main goroutine reads it, and gives no vote meanwhile: one whose
// leader was stopped, and keeps its connection, would wait for ever.
type steady struct {
	conn net.Conn
	in   *bufio.Reader
	wait time.Duration
	err  error // stays: the library reads on after it
}

func (s *steady) Read(p []byte) (n int, err error) {
	for s.err == nil {
		deadline := time.Now().Add(s.wait)
		if s.err = s.conn.SetReadDeadline(deadline); s.err != nil {
			break
		}
		n, err = s.in.Read(p)
		// A timeout that is noticed late means that this process was paused, not the sender.
		if n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(deadline) < s.wait/4 {
			s.err = err
			break
		}
	}
	return n, s.err
}

// isHeartbeat tells a heartbeat from an append without entries: it says nothing of
// the log.
func isHeartbeat(q *raft.AppendEntriesRequest) bool {
	return q.PrevLogEntry == 0 && len(q.Entries) == 0 && q.LeaderCommitIndex == 0
}

// readRequest reads one request into memory of its own.
func readRequest(in *bufio.Reader) (raft.WithRPCHeader, error) {
	kind, size, err := peekHead(in, maxRequest)
	if err != nil {
		return nil, err
	}
	if _, err := in.Discard(rpcHeadSize); err != nil {
		return nil, err
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(in, body); err != nil {
		return nil, err
	}
	return decodeRequest(kind, body)
}
