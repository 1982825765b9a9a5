package config

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func ips(list string) (all []netip.Addr) {
	for s := range strings.FieldsSeq(list) {
		all = append(all, netip.MustParseAddr(s))
	}
	return all
}

func TestPreferSeedNetwork(t *testing.T) {
	for sources, want := range map[string]string{
		"100.64.0.4": "100.64.0.4", "203.0.113.4": "203.0.113.4", "127.0.1.1 203.0.113.4": "203.0.113.4",
		"": "10.0.0.4", "127.0.0.1": "10.0.0.4", "2001:db8::4": "10.0.0.4",
	} {
		h := Host{Name: "n", Private: ips("10.0.0.4"), sources: func([]string) []netip.Addr { return ips(sources) }}
		cfg, err := Parse("f.toml", []byte("listen.peer = '0.0.0.0:1'\ngossip.join = ['a']\ngossip.prefer_seed_network = true"), h)
		if cfg.Advertise.Peer != want+":1" {
			t.Errorf("with routes from %q: %q (%v), want %s", sources, cfg.Advertise.Peer, err, want)
		}
	}
}

func TestAddressForWildcard(t *testing.T) {
	for _, c := range []struct{ name, private, seed, sources, want string }{
		{"Docker was installed", "172.17.0.1 10.0.0.4", "a", "10.0.0.4", "10.0.0.4"},
		{"and the seeds do not resolve", "172.17.0.1 10.0.0.4", "a", "", "10.0.0.4"},
		{"two networks", "10.0.0.4 10.1.0.4", "a", "10.1.0.4", "10.1.0.4"},
		{"two networks and no route", "10.0.0.4 10.1.0.4", "a", "", ""},
		{"public", "", "a", "2001:db8::4 203.0.113.4", "203.0.113.4"},
		{"public with Docker", "172.17.0.1", "a", "203.0.113.4", "203.0.113.4"},
		{"public seeds and a private network", "10.0.0.4", "a", "203.0.113.4", "10.0.0.4"},
		{"the same with Docker", "10.0.0.4 172.17.0.1", "a", "203.0.113.4", "10.0.0.4"},
		{"seeds in containers", "10.0.0.4 172.17.0.1", "a", "172.17.0.1", "172.17.0.1"},
		{"its own name is loopback", "", "a", "127.0.0.1 203.0.113.4", "203.0.113.4"},
		{"alone with Docker", "172.17.0.1", "localhost", "127.0.0.1", "172.17.0.1"},
		{"alone without a network", "", "localhost", "127.0.0.1", "127.0.0.1"},
		{"the default seed", "", "127.0.0.1:7381", "127.0.0.1", ""},
	} {
		h := Host{Name: "n", Private: ips(c.private), bridges: ips("172.17.0.1"), sources: func([]string) []netip.Addr { return ips(c.sources) }}
		cfg, err := Parse("f.toml", fmt.Appendf(nil, "listen.peer = '0.0.0.0:1'\ngossip.join = [%q]", c.seed), h)
		if warned := len(cfg.Warnings()) > 0; warned != (c.want == "172.17.0.1") {
			t.Errorf("%s: warnings %q", c.name, cfg.Warnings())
		}
		if got := strings.TrimSuffix(cfg.Advertise.Peer, ":1"); got != c.want {
			t.Errorf("%s: %q (%v), want %q", c.name, got, err, c.want)
		}
	}
}
