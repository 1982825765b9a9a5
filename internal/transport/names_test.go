package transport

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/tooling/memnet"
)

// nameService is a network whose address "b.example:1" leads where a name server says.
type nameService struct {
	Net
	gone atomic.Bool // node b has left the cluster

	mu    sync.Mutex
	to    string        // "": the lookup fails
	delay time.Duration // of each lookup
}

const namedAddr = "b.example:1"

func (s *nameService) set(to string, delay time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.to, s.delay = to, delay
}

func (s *nameService) where(string) (string, error) {
	if s.gone.Load() {
		return "", errors.New("no such node")
	}
	return namedAddr, nil
}

func (s *nameService) lookup(ctx context.Context, _ string) ([]string, error) {
	s.mu.Lock()
	to, delay := s.to, s.delay
	s.mu.Unlock()
	select {
	case <-time.After(delay + time.Millisecond):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if to == "" {
		return nil, errors.New("no such host")
	}
	return []string{to}, nil
}

func (s *nameService) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if addr == namedAddr {
		found, err := s.lookup(ctx, addr)
		if err != nil {
			return nil, err
		}
		addr = found[0]
	}
	return s.Net.Dial(ctx, addr)
}

// withNames runs a test with a node a, which dials every other by a name that leads to host1.
func withNames(t *testing.T, test func(t *testing.T, names *nameService, a *Transport, open func(node, host string) *Transport)) {
	synctest.Test(t, func(t *testing.T) {
		mem := memnet.New()
		names := &nameService{Net: mem.Host("a"), to: "host1"}
		open := func(node, host string) *Transport {
			c := Config{
				Listen: host, Net: mem.Host(host), Identity: func() Identity { return identity(node) },
				Resolve: names.where,
			}
			if node == "a" {
				c.Net = names
			}
			tr, err := Open(t.Context(), c)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { tr.Close() })
			tr.names.lookup = names.lookup
			tr.Raft(1, 7, node+".1")
			return tr
		}
		test(t, names, open("a", "a"), open)
	})
}

// raftDial makes a new connection to b, as an election does.
func raftDial(a *Transport) error {
	streams := a.Raft(1, 7, "a.1")
	defer streams.Close()
	conn, err := streams.Dial("b.1", dialTimeout)
	if err == nil {
		conn.Close()
	}
	return err
}

func TestLastAddressOutlivesTheNameServer(t *testing.T) {
	for name, delay := range map[string]time.Duration{"it refuses": 0, "it is silent": time.Hour} {
		t.Run(name, func(t *testing.T) {
			withNames(t, func(t *testing.T, names *nameService, a *Transport, open func(node, host string) *Transport) {
				open("b", "host1")
				if err := raftDial(a); err != nil {
					t.Fatal(err)
				}
				names.set("", delay)
				for range 30 {
					if err := raftDial(a); err != nil {
						t.Fatal(err)
					}
					<-time.After(time.Second)
				}
				<-time.After(time.Hour) // The warning must not depend on dials.
				if got := a.Unresolved(); !slices.Equal(got, []string{"b.example"}) {
					t.Errorf("unresolved: %q", got)
				}
				names.set("host1", 0)
				<-time.After(lookupTimeout + 2*lookupPause)
				if got := a.Unresolved(); len(got) > 0 {
					t.Errorf("unresolved after the repair: %q", got)
				}
			})
		})
	}
}

func TestNameIsFollowedToANewAddress(t *testing.T) {
	for delay, misses := range map[time.Duration]int{0: 0, 4 * lookupPatience: 1} {
		withNames(t, func(t *testing.T, names *nameService, a *Transport, open func(node, host string) *Transport) {
			b := open("b", "host1")
			if err := raftDial(a); err != nil {
				t.Fatal(err)
			}
			b.Close()
			open("b", "host2")
			names.set("host2", delay)
			for range misses {
				raftDial(a)
			}
			if err := raftDial(a); err != nil {
				t.Errorf("with lookups of %v: %v", delay, err)
			}
		})
	}
}

func TestLastAddressMustStillProveWhoAnswers(t *testing.T) {
	withNames(t, func(t *testing.T, names *nameService, a *Transport, open func(node, host string) *Transport) {
		b := open("b", "host1")
		if err := raftDial(a); err != nil {
			t.Fatal(err)
		}
		b.Close()
		open("c", "host1")
		names.set("", 0)
		if err := raftDial(a); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "host1") {
			t.Errorf("got %v", err)
		}
		if got := a.Unresolved(); len(got) > 0 {
			t.Errorf("a name is blamed for a node that is gone: %q", got)
		}
	})
}

func TestWarningOfANameEnds(t *testing.T) {
	for name, end := range map[string]func(*nameService){
		"the name resolves": func(names *nameService) { names.set("host1", 0) },
		"the node leaves":   func(names *nameService) { names.gone.Store(true) },
	} {
		withNames(t, func(t *testing.T, names *nameService, a *Transport, open func(node, host string) *Transport) {
			b := open("b", "host1")
			raftDial(a)
			names.set("", 0)
			b.Close()
			raftDial(a)
			<-time.After(time.Minute)
			open("b", "host1")
			if err := raftDial(a); err != nil {
				t.Fatal(err)
			}
			<-time.After(time.Minute)
			if len(a.Unresolved()) != 1 {
				t.Errorf("before %s: no warning", name)
			}
			end(names)
			<-time.After(time.Minute)
			if got := a.Unresolved(); len(got) > 0 {
				t.Errorf("after %s: %q", name, got)
			}
		})
	}
}
