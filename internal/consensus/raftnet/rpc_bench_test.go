package raftnet

import (
	"errors"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// BenchmarkAppendEntries is one call with an entry of 4 KiB, over a loopback
// connection, to a follower that says yes at once.
func BenchmarkAppendEntries(b *testing.B) {
	peers := map[string]*tcpStreams{}
	open := func(id string) *Transport {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		peers[id] = &tcpStreams{Listener: l, peers: peers}
		return New(testConfig(id, peers[id]))
	}
	leader, follower := open("a"), open("b")
	go func() {
		for rpc := range follower.Consumer() {
			q := rpc.Command.(*raft.AppendEntriesRequest)
			rpc.Respond(&raft.AppendEntriesResponse{Term: q.Term, LastLog: q.Entries[0].Index, Success: true}, nil)
		}
	}()
	q := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("a"), Addr: []byte("a")}, Term: 7,
		PrevLogEntry: 1 << 20, PrevLogTerm: 7, LeaderCommitIndex: 1 << 20,
		Entries: []*raft.Log{{Index: 1<<20 + 1, Term: 7, Data: make([]byte, 4<<10), AppendedAt: time.Now()}}}
	b.ReportAllocs()
	cpu := cpuTime(b)
	for b.Loop() {
		var a raft.AppendEntriesResponse
		if err := leader.AppendEntries("b", "b", q, &a); err != nil || !a.Success {
			b.Fatal(a, err)
		}
	}
	b.ReportMetric(float64((cpuTime(b)-cpu).Nanoseconds())/float64(b.N), "cpu-ns/op")
	if err := errors.Join(leader.Close(), follower.Close()); err != nil {
		b.Fatal(err)
	}
}

// tcpStreams are connections over the loopback.
type tcpStreams struct {
	net.Listener
	peers map[string]*tcpStreams
	mu    sync.Mutex
	conns []net.Conn
}

func (s *tcpStreams) track(c net.Conn, err error) (net.Conn, error) {
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.conns = append(s.conns, c)
	}
	return c, err
}

func (s *tcpStreams) Accept() (net.Conn, error) { return s.track(s.Listener.Accept()) }

func (s *tcpStreams) Dial(to string, timeout time.Duration) (net.Conn, error) {
	return s.track(net.DialTimeout("tcp", s.peers[to].Addr().String(), timeout))
}

func (s *tcpStreams) Cut() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.conns {
		c.Close()
	}
}

// cpuTime is what the process has used, user and system.
func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
