package node

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"shardkv/internal/base/sockets"
	"shardkv/internal/tooling/memnet"
	"shardkv/node/config"
)

// networks has the *network of each test that runs in virtual time.
var networks sync.Map

// inVirtualTime runs a test whose nodes have real files and a network in memory. Their clock
// stands while any of them has work, so a busy host changes no count and trips no timeout.
func inVirtualTime(t *testing.T, test func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		networks.Store(t, &network{streams: memnet.New()})
		t.Cleanup(func() {
			networks.Delete(t)
			<-time.After(time.Minute) // the gossip library does not wait for its goroutines
		})
		test(t)
	})
}

// settle lets a new cluster log what it still has to, which takes next to no real time.
func settle() { <-time.After(2 * time.Second) }

// networkOf returns nil for a test that runs in real time.
func networkOf(t testing.TB) *network {
	found, _ := networks.Load(t)
	n, _ := found.(*network)
	return n
}

// openNode is Open on the network of a test.
func openNode(t testing.TB, c config.Config, log *slog.Logger) (*Node, error) {
	ctx := t.Context()
	if n := networkOf(t); n != nil {
		h, err := n.newHost(c.Listen.Peer, c.Listen.Gossip)
		if err != nil {
			return nil, err
		}
		ctx = sockets.Replace(ctx, h)
	}
	return Open(ctx, c, log)
}

// dialer returns how a client connects on the network of a test.
func dialer(t testing.TB) func(ctx context.Context, kind, addr string) (net.Conn, error) {
	n := networkOf(t)
	if n == nil {
		return new(net.Dialer).DialContext
	}
	return func(ctx context.Context, _, addr string) (net.Conn, error) { return n.Dial(ctx, addr) }
}

// network connects nodes and their clients in memory.
type network struct {
	streams *memnet.Network
	hosts   sync.Map // by gossip address
}

func (n *network) Listen(addr string) (net.Listener, error) { return n.streams.Host(addr).Listen(addr) }

func (n *network) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return n.streams.Host("127.0.0.1:0").Dial(ctx, addr)
}

// virtualHost is the sockets.Network of one node, and the transport of its gossip.
type virtualHost struct {
	*network
	peer    string // its address, by which its links are cut or delayed
	gossip  net.Listener
	packets chan *memberlist.Packet
	conns   chan net.Conn
}

var _ memberlist.Transport = (*virtualHost)(nil)

func (n *network) newHost(peerAddr, gossipAddr string) (*virtualHost, error) {
	const backlog = 256
	l, err := n.Listen(gossipAddr)
	if err != nil {
		return nil, err
	}
	h := &virtualHost{n, peerAddr, l, make(chan *memberlist.Packet, backlog), make(chan net.Conn, backlog)}
	n.hosts.Store(gossipAddr, h)
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			h.conns <- conn
		}
	}()
	return h, nil
}

func (h *virtualHost) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return h.streams.Host(h.peer).Dial(ctx, addr)
}

func (h *virtualHost) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	return net.ParseIP(ip).To4(), port, nil
}

// WriteTo drops a packet that finds no room, as UDP does.
func (h *virtualHost) WriteTo(b []byte, addr string) (time.Time, error) {
	if to, ok := h.hosts.Load(addr); ok {
		select {
		case to.(*virtualHost).packets <- &memberlist.Packet{Buf: slices.Clone(b), From: h.gossip.Addr(), Timestamp: time.Now()}:
		default:
		}
	}
	return time.Now(), nil
}

func (h *virtualHost) DialTimeout(addr string, _ time.Duration) (net.Conn, error) {
	return h.Dial(context.Background(), addr)
}

func (h *virtualHost) PacketCh() <-chan *memberlist.Packet { return h.packets }
func (h *virtualHost) StreamCh() <-chan net.Conn           { return h.conns }
func (h *virtualHost) Shutdown() error                     { return h.gossip.Close() }
