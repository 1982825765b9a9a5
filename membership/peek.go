package membership

import (
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
)

var errPeeking = errors.New("only reading the other node's members")

// peek returns the members that the node at an address knows, itself included; none if it does
// not answer. Unlike a join it changes neither side. The library has no such call, so this joins
// from a throwaway list that has no members and accepts none.
func (l *List) peek(addr netip.AddrPort) []record {
	p := &peeker{substitute: l.library.Transport}
	conf := l.library
	conf.Transport, conf.Alive, conf.Merge = p, p, p
	conf.Delegate, conf.Events, conf.Conflict = nil, nil, nil
	conf.ProbeInterval, conf.GossipInterval, conf.PushPullInterval = 0, 0, 0
	list, err := memberlist.Create(&conf)
	if err != nil {
		l.log.Warn("cannot look for other nodes", "reason", err)
		return nil
	}
	_, _ = list.Join([]string{addr.String()}) // always fails, at best with errPeeking
	_ = list.Shutdown()
	return p.members
}

// peeker is the delegate of such a list, and its transport, which only dials.
type peeker struct {
	substitute memberlist.Transport // nil outside tests
	members    []record
}

func (*peeker) NotifyAlive(*memberlist.Node) error { return errPeeking }

func (p *peeker) NotifyMerge(nodes []*memberlist.Node) error {
	p.members = recordsOf(nodes)
	return errPeeking
}

func (p *peeker) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	if p.substitute != nil {
		return p.substitute.DialTimeout(addr, timeout)
	}
	return net.DialTimeout("tcp", addr, timeout)
}

func (*peeker) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IPv4(127, 0, 0, 1), 0, nil
}

func (*peeker) WriteTo([]byte, string) (time.Time, error) { return time.Time{}, errPeeking }
func (*peeker) PacketCh() <-chan *memberlist.Packet       { return nil }
func (*peeker) StreamCh() <-chan net.Conn                 { return nil }
func (*peeker) Shutdown() error                           { return nil }
