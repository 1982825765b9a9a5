// Package memnet is an in-memory network for tests of the peer transport and its users.
package memnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

// Network is a network in memory, for tests: hosts, and directed links between
// them that can be cut and healed. It behaves as TCP does: bytes written over a
// cut link wait for it to heal, a dial over it hangs, and a connection with a cut
// link dies after as long a silence as the real one.
type Network struct {
	mu        sync.Mutex
	listeners map[string]*memListener // by address
	cuts      map[hop]*time.Timer
	delays    map[string]time.Duration // by host
	conns     map[*memConn]struct{}
	healed    chan struct{} // closed and replaced by each Heal
}

const (
	silence = 4 * time.Second // the user timeout of the real transport
	backlog = 64              // connections that wait for Accept
)

type hop struct{ from, to string }

// New makes a network without hosts.
func New() *Network {
	return &Network{
		listeners: make(map[string]*memListener), cuts: make(map[hop]*time.Timer),
		conns: make(map[*memConn]struct{}), healed: make(chan struct{}), delays: make(map[string]time.Duration),
	}
}

// Host returns one host. It must listen on its own name, and is
// dialed by it.
func (m *Network) Host(name string) Host { return Host{m, name} }

// Delay sets how long each later write to or from a host takes. Between two hosts the longer delay counts.
func (m *Network) Delay(host string, d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.delays[host] = d
}

func (m *Network) delayOf(h hop) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return max(m.delays[h.from], m.delays[h.to])
}

// Cut stops everything that goes from one host to another, not the way back.
func (m *Network) Cut(from, to string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := hop{from, to}
	if m.cuts[h] == nil {
		m.cuts[h] = time.AfterFunc(silence, func() { m.breakAll(h) })
	}
}

// Heal undoes Cut.
func (m *Network) Heal(from, to string) {
	m.mu.Lock()
	if timer := m.cuts[hop{from, to}]; timer != nil {
		timer.Stop()
		delete(m.cuts, hop{from, to})
	}
	close(m.healed)
	m.healed = make(chan struct{})
	var touched []*memConn
	for c := range m.conns {
		touched = append(touched, c)
	}
	m.mu.Unlock()
	for _, c := range touched {
		c.out.wake()
	}
}

// Break ends every connection between two hosts at once, as a crash does.
func (m *Network) Break(a, b string) {
	m.breakAll(hop{a, b})
	m.breakAll(hop{b, a})
}

func (m *Network) breakAll(h hop) {
	m.mu.Lock()
	var broken []*memConn
	for c := range m.conns {
		if c.hop == h {
			broken = append(broken, c)
		}
	}
	m.mu.Unlock()
	for _, c := range broken {
		c.out.fail(errTimedOut)
		c.in.fail(errTimedOut)
	}
}

var (
	errTimedOut    = errors.New("connection timed out")
	errConnRefused = errors.New("connection refused")
)

func (m *Network) isCut(h hop) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.cuts[h] != nil
}

// Host implements transport.Net.
type Host struct {
	m    *Network
	name string
}

func (h Host) Listen(addr string) (net.Listener, error) {
	h.m.mu.Lock()
	defer h.m.mu.Unlock()
	if addr != h.name {
		return nil, fmt.Errorf("host %s cannot listen on %s", h.name, addr)
	}
	if h.m.listeners[addr] != nil {
		return nil, fmt.Errorf("address %s is in use", addr)
	}
	l := &memListener{addr: memAddr(addr), conns: make(chan net.Conn, backlog), m: h.m}
	h.m.listeners[addr] = l
	return l, nil
}

func (h Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	there, back := hop{h.name, addr}, hop{addr, h.name}
	for {
		h.m.mu.Lock()
		cut := h.m.cuts[there] != nil || h.m.cuts[back] != nil
		l, healed := h.m.listeners[addr], h.m.healed
		h.m.mu.Unlock()
		if !cut {
			if l == nil {
				return nil, fmt.Errorf("dial %s: %w", addr, errConnRefused)
			}
			return h.m.connect(there, l)
		}
		select {
		case <-healed:
		case <-ctx.Done():
			return nil, fmt.Errorf("dial %s: %w", addr, ctx.Err())
		}
	}
}

func (m *Network) connect(there hop, l *memListener) (net.Conn, error) {
	back := hop{there.to, there.from}
	a, b := newMemPipe(m, there), newMemPipe(m, back)
	near := &memConn{m: m, hop: there, out: a, in: b}
	far := &memConn{m: m, hop: back, out: b, in: a}
	m.mu.Lock()
	m.conns[near], m.conns[far] = struct{}{}, struct{}{}
	m.mu.Unlock()
	if !l.put(far) {
		near.Close()
		far.Close()
		return nil, fmt.Errorf("dial %s: %w", there.to, errConnRefused)
	}
	return near, nil
}

// memListener is open for as long as its network lists it.
type memListener struct {
	m     *Network
	addr  memAddr
	conns chan net.Conn
}

func (l *memListener) put(c net.Conn) bool {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	if l.m.listeners[string(l.addr)] != l || len(l.conns) == backlog {
		return false
	}
	l.conns <- c
	return true
}

func (l *memListener) Addr() net.Addr { return l.addr }

func (l *memListener) Accept() (net.Conn, error) {
	if c, ok := <-l.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l *memListener) Close() error {
	l.m.mu.Lock()
	if l.m.listeners[l.addr.String()] == l {
		delete(l.m.listeners, l.addr.String())
		close(l.conns)
	}
	l.m.mu.Unlock()
	for c := range l.conns {
		c.Close()
	}
	return nil
}

type memAddr string

func (a memAddr) Network() string { return "memory" }
func (a memAddr) String() string  { return string(a) }
