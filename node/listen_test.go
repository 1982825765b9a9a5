package node

import (
	"log/slog"
	"net"
	"strings"
	"testing"

	"shardkv/node/config"
)

// If this fails, whoever starts a node is not told which line of the file has the
// port that another process holds, or the address that this host does not have.
func TestUnbindable(t *testing.T) {
	open := func(edit func(*config.Addresses)) string {
		c := DevOptions{Nodes: 1, Groups: 1, Replicas: 1, Shards: 16, ClientPort: devPort(t)}.node(0, t.TempDir())
		edit(&c.Listen)
		n, err := Open(t.Context(), c, slog.New(slog.DiscardHandler))
		if err == nil {
			n.Close()
			t.Fatalf("%+v: opened", c.Listen)
		}
		return err.Error()
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	p, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	taken, udp := l.Addr().String(), p.LocalAddr().String()
	for port, edit := range map[string]func(*config.Addresses){
		"client": func(a *config.Addresses) { a.Client = taken },
		"peer":   func(a *config.Addresses) { a.Peer = taken },
		"gossip": func(a *config.Addresses) { a.Gossip = taken },
		"http":   func(a *config.Addresses) { a.HTTP = taken },
	} {
		want := "listen." + port + ": " + taken + " cannot be listened on: address already in use: stop the process that has that port, or set another one"
		if got := open(edit); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	for want, edit := range map[string]func(*config.Addresses){
		"listen.gossip: " + udp + " cannot be listened on: address already in use":                                        func(a *config.Addresses) { a.Gossip = udp },
		"listen.peer: 192.0.2.1:7380 cannot be listened on: cannot assign requested address: set an address of this host": func(a *config.Addresses) { a.Peer = "192.0.2.1:7380" },
		"listen.http: no..such.host:7382 cannot be listened on: lookup":                                                   func(a *config.Addresses) { a.HTTP = "no..such.host:7382" },
	} {
		if got := open(edit); !strings.HasPrefix(got, want) {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
