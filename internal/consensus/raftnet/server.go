package raftnet

import (
	"bufio"
	"errors"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/wire"
)

// Consumer implements raft.Transport.
func (n *Endpoint) Consumer() <-chan raft.RPC { return n.requests }

// SetHeartbeatHandler implements raft.Transport. The library's handler is not used:
// it runs beside the library's main goroutine and changes the term under it, so
// that a leader which was replaced appends entries in the term of the next one
// (hashicorp/raft#695).
func (n *Endpoint) SetHeartbeatHandler(func(raft.RPC)) {}

// accept serves each connection until the streams are closed.
func (n *Endpoint) accept() {
	for {
		c, err := n.Streams.Accept()
		if err != nil {
			return
		}
		n.loops.Go(func() { n.serve(c) })
	}
}

// serve answers the calls of one connection in order. Each call has its own memory and channel,
// because the log keeps its entries and a late answer must not reach the next call.
func (n *Endpoint) serve(c net.Conn) {
	defer c.Close()
	in := bufio.NewReaderSize(c, connBuffer)
	var out []byte
	var from caller
	var term uint64 // of the newest append
	defer func() { n.watch.closed(term) }()
	for {
		q, err := readRequest(in)
		if errors.Is(err, wire.ErrMalformed) {
			n.Logger.Warn("a call of a peer is refused", "from", c.RemoteAddr(), "reason", err)
			c.Write(appendAnswer(nil, raft.RPCResponse{Error: err})) // or it learns nothing
		}
		if err != nil {
			return
		}
		switch q := q.(type) {
		case *raft.AppendEntriesRequest:
			if q.Term == noTerm {
				c.Write(appendAnswer(nil, n.meet(&from, historyOf(q)))) // an error shows in the next read
				continue
			}
			if q.Term > term {
				term = q.Term
				n.watch.opened(q)
			}
		case *probe:
			if q.size == 0 {
				n.gaveUp.Store(raft.ServerID(q.ID), time.Now())
			}
			c.Write(appendAnswer(nil, raft.RPCResponse{Response: q}))
			continue
		case *raft.InstallSnapshotRequest:
			n.serveSnapshot(c, q, &timeoutReader{conn: c, in: in, wait: n.Timeout})
			return
		}
		answer := make(chan raft.RPCResponse, 1)
		if !n.dispatch(raft.RPC{Command: q, RespChan: answer}) {
			return
		}
		select {
		case a := <-answer:
			out = appendAnswer(out[:0], a)
			if vote, ok := a.Response.(*raft.RequestPreVoteResponse); ok && !vote.Granted {
				n.campaignAsNonvoter()
			} else if ok {
				n.watch.granted(string(q.(*raft.RequestPreVoteRequest).Addr))
			}
		case <-n.closed:
			return
		}
		if _, err := c.Write(out); err != nil {
			return
		}
	}
}

// dispatch gives a call to the library, false if it did not take it. The
// library's main goroutine may be busy with its disk, so a heartbeat that changes
// nothing is answered before it hears of it.
func (n *Endpoint) dispatch(rpc raft.RPC) bool {
	switch q := rpc.Command.(type) {
	case *raft.RequestPreVoteRequest:
		n.ignoreMembership(&q.RPCHeader)
	case *raft.RequestVoteRequest:
		if !q.LeadershipTransfer { // a handover skips the pre-vote, so a removed server could depose a leader
			n.ignoreMembership(&q.RPCHeader)
		}
	}
	q, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !n.Admit(rpc.Command) {
		return false
	}
	if !ok || !isHeartbeat(q) || !n.Follows(q.Term) {
		return n.deliver(rpc)
	}
	rpc.Respond(&raft.AppendEntriesResponse{Term: q.Term, Success: true}, nil)
	select {
	case n.beats <- q:
	default: // it has yet to hear of the one before
	}
	return true
}

// deliverHeartbeats lets the library know who leads, and that it is not silent.
func (n *Endpoint) deliverHeartbeats() {
	for {
		select {
		case q := <-n.beats:
			n.notify(q)
		case <-n.closed:
			return
		}
	}
}

// localHeader is that of requests which this server makes to its own library.
var localHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}

// AppendFirst has the local library store the first entry of its log, and reports whether it did.
func (n *Endpoint) AppendFirst(l *raft.Log) bool {
	answer := make(chan raft.RPCResponse, 1)
	q := &raft.AppendEntriesRequest{RPCHeader: localHeader, Term: l.Term, Entries: []*raft.Log{l}}
	if !n.deliver(raft.RPC{Command: q, RespChan: answer}) {
		return false
	}
	select {
	case a := <-answer:
		return a.Error == nil && a.Response.(*raft.AppendEntriesResponse).Success
	case <-n.Down:
		return false
	}
}

// notify delivers a request whose answer nobody needs.
func (n *Endpoint) notify(request any) {
	n.deliver(raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)})
}

// deliver passes a call to the library, or drops it once its sender has timed out. A replica
// with a full disk may take no calls for hours, and they must not pile up.
func (n *Endpoint) deliver(rpc raft.RPC) bool {
	select {
	case n.requests <- rpc:
		return true
	default:
	}
	select {
	case n.requests <- rpc:
		return true
	case <-n.Down:
		return false
	case <-time.After(n.Timeout):
		return false
	case <-n.closed:
		return false
	}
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
