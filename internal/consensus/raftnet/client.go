package raftnet

import (
	"bufio"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// connPool is how many idle connections per peer are kept: one for heartbeats,
	// one for entries.
	connPool = 2
	// connBuffer is what a connection gathers before it writes, or reads at once:
	// more than most calls take.
	connBuffer = 32 << 10
)

// Endpoint makes and serves the calls of a raft.Transport over Streams, with one call at a time on each connection.
type Endpoint struct {
	Config

	requests chan raft.RPC
	beats    chan *raft.AppendEntriesRequest // answered, and not yet passed to the library
	closed   chan struct{}
	watch    leaderWatch
	once     sync.Once
	loops    sync.WaitGroup
	gaveUp   sync.Map // by server, when it last stepped down for lost probes

	mu   sync.Mutex
	idle map[raft.ServerAddress][]*peerConn
}

func newEndpoint(c Config) *Endpoint {
	n := &Endpoint{
		Config: c, requests: make(chan raft.RPC), beats: make(chan *raft.AppendEntriesRequest, 1),
		closed: make(chan struct{}), idle: map[raft.ServerAddress][]*peerConn{},
		watch: leaderWatch{lost: make(chan struct{}, 1)},
	}
	n.loops.Go(n.accept)
	n.loops.Go(n.deliverHeartbeats)
	return n
}

// Close implements raft.WithClose. It ends all connections, and waits for what
// serves them.
func (n *Endpoint) Close() error {
	var err error
	n.once.Do(func() {
		close(n.closed)
		n.Streams.Cut()
		err = n.Streams.Close()
	})
	n.loops.Wait()
	return err
}

// LocalAddr implements raft.Transport. It is the server id: addresses never
// enter the log.
func (n *Endpoint) LocalAddr() raft.ServerAddress { return raft.ServerAddress(n.ID) }

// EncodePeer implements raft.Transport.
func (n *Endpoint) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte { return []byte(addr) }

// DecodePeer implements raft.Transport.
func (n *Endpoint) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// AppendEntriesPipeline implements raft.Transport. The library then calls
// AppendEntries for all, without a word in the log.
func (n *Endpoint) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries implements raft.Transport.
func (n *Endpoint) AppendEntries(_ raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	return n.call(to, q.Term, q, a, n.Timeout)
}

// RequestVote implements raft.Transport.
func (n *Endpoint) RequestVote(_ raft.ServerID, to raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	return n.call(to, q.Term, q, a, n.Timeout)
}

// RequestPreVote implements raft.WithPreVote.
func (n *Endpoint) RequestPreVote(_ raft.ServerID, to raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse) error {
	return n.call(to, noTerm, q, a, n.Timeout)
}

// TimeoutNow implements raft.Transport. The library gives a transfer up after one election
// timeout, but refuses entries until this call returns, so the call waits no longer than that.
func (n *Endpoint) TimeoutNow(_ raft.ServerID, to raft.ServerAddress, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse) error {
	return n.call(to, noTerm, q, a, n.Election)
}

// noTerm marks a call that changes neither the peer's vote nor its log, and needs no introduction.
const noTerm = 0

// call sends q in a term and waits for a. A connection that has failed is not used again.
func (n *Endpoint) call(to raft.ServerAddress, term uint64, q raft.WithRPCHeader, a any, timeout time.Duration) error {
	c, err := n.take(to, timeout)
	if err != nil {
		return err
	}
	if term != noTerm {
		err = n.introduce(c, term)
	}
	if err == nil {
		err = c.exchange(q, a, timeout)
	}
	if err != nil {
		c.Close()
		return err
	}
	n.keep(to, c)
	return nil
}

// take returns the connection to a peer that was used last, or a new one.
func (n *Endpoint) take(to raft.ServerAddress, timeout time.Duration) (*peerConn, error) {
	n.mu.Lock()
	idle := n.idle[to]
	if last := len(idle) - 1; last >= 0 {
		c := idle[last]
		idle[last], n.idle[to] = nil, idle[:last]
		n.mu.Unlock()
		return c, nil
	}
	n.mu.Unlock()
	return n.dial(to, timeout)
}

func (n *Endpoint) keep(to raft.ServerAddress, c *peerConn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.idle[to]) < connPool {
		n.idle[to] = append(n.idle[to], c)
	} else {
		c.Close()
	}
}

func (n *Endpoint) dial(to raft.ServerAddress, timeout time.Duration) (*peerConn, error) {
	c, err := n.Streams.Dial(string(to), timeout)
	if err != nil {
		return nil, err
	}
	return &peerConn{Conn: c, in: bufio.NewReaderSize(c, rpcHeadSize+maxAnswer), out: bufio.NewWriterSize(c, connBuffer)}, nil
}

// peerConn is a connection to a peer that serves one call at a time.
type peerConn struct {
	net.Conn
	in  *bufio.Reader
	out *bufio.Writer

	term uint64 // in which the peer has accepted this server's introduction
}

func (c *peerConn) exchange(q raft.WithRPCHeader, a any, timeout time.Duration) error {
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	if err := c.send(q); err != nil {
		return err
	}
	return c.receive(a)
}

// send writes q at once, or if it is larger than the buffer, in as few pieces as
// need no more memory.
func (c *peerConn) send(q raft.WithRPCHeader) error {
	c.out.Write(appendRequest(c.out.AvailableBuffer(), q)) // an error stays until Flush
	if q, ok := q.(*raft.AppendEntriesRequest); ok {
		for _, l := range q.Entries {
			c.out.Write(l.Data)
		}
	}
	return c.out.Flush()
}

func (c *peerConn) receive(a any) error {
	kind, size, err := peekHead(c.in, maxAnswer)
	if err != nil {
		return err
	}
	b, err := c.in.Peek(rpcHeadSize + size)
	if err != nil {
		return err
	}
	defer c.in.Discard(len(b))
	return decodeAnswer(kind, b[rpcHeadSize:], a)
}
