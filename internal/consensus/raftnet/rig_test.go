package raftnet

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"shardkv/internal/consensus/history"
	"shardkv/internal/consensus/snapshot"
	"shardkv/internal/version"
)

// pass lets the time of the bubble pass.
func pass(d time.Duration) { <-time.After(d) }

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// pipes are Streams in memory that reach one peer, or none.
type pipes struct {
	peer   *pipes
	accept chan net.Conn
	ctx    context.Context
	cut    context.CancelFunc
}

func newPipes(peer *pipes) *pipes {
	ctx, cut := context.WithCancel(context.Background())
	return &pipes{peer, make(chan net.Conn), ctx, cut}
}

func (p *pipes) Addr() net.Addr { return nil }
func (p *pipes) Close() error   { return nil }
func (p *pipes) Cut()           { p.cut() }

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.accept:
		context.AfterFunc(p.ctx, func() { c.Close() })
		return c, nil
	case <-p.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (p *pipes) Dial(string, time.Duration) (net.Conn, error) {
	if p.peer == nil {
		return nil, errors.New("unreachable")
	}
	here, there := net.Pipe()
	p.peer.accept <- there
	return here, nil
}

// testConfig is for a transport without a replica: it follows in term 1 and admits everything.
func testConfig(id string, s Streams) Config {
	never := func(uint64) bool { return false }
	return Config{
		ID: id, Streams: s, Logger: hclog.NewNullLogger(),
		Timeout: 2 * time.Second, Election: 400 * time.Millisecond, Commit: 50 * time.Millisecond,
		Leads: never, Left: never, Follows: func(term uint64) bool { return term == 1 },
		Voters:      func() []raft.ServerID { return nil },
		Admit:       func(any) bool { return true },
		History:     func() history.History { return history.History{} },
		Version:     func() version.Cluster { return version.Latest },
		Shortcut:    func(uint64, bool) *snapshot.Export { return nil },
		WaitDurable: func(uint64) error { return nil },
	}
}

// played are streams whose other ends are played, by what their address says.
type played struct{ Streams }

func (played) Dial(to string, _ time.Duration) (net.Conn, error) {
	if to == "away" {
		return nil, errors.New("unreachable")
	}
	here, there := net.Pipe()
	if to == "hears" { // and never answers, as one that is "silent" does not even hear
		go io.Copy(io.Discard, there)
	}
	return here, nil
}
