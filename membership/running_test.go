package membership

import (
	"net/netip"
	"os"
	"slices"
	"testing"
)

func TestRunning(t *testing.T) {
	t.Parallel()
	member := func(i int, join ...string) Config {
		c := conf(t, i, join...)
		c.Self.Cluster = "ours"
		return c
	}
	check := func(what string, c Config, want ...string) {
		t.Helper()
		members, err := Running(t.Context(), c)
		if err != nil || !slices.EqualFunc(members, want, func(m Member, name string) bool { return m.Name == name }) {
			t.Errorf("%s: %v, %v; want %q", what, members, err, want)
		}
	}
	seed := member(1)
	first, second := open(t, seed), open(t, member(2, seed.Bind))
	until(t, "two members", sees(first, "n1", "n2"))

	asker := member(3, freeAddr(t), seed.Bind)
	check("through a seed", asker, "n1", "n2")
	if _, err := os.Stat(asker.PeersFile); err == nil || len(first.Members()) != 2 {
		t.Errorf("asking has left a trace; the members are %v", alive(first))
	}
	asker.Self.Cluster = ""
	check("a new node", asker, "n1", "n2")
	asker.Self.Cluster = "another"
	check("a node of another cluster", asker)

	asker = member(3)
	if err := writePeers(asker.PeersFile, []netip.AddrPort{netip.MustParseAddrPort(seed.Bind)}); err != nil {
		t.Fatal(err)
	}
	second.Close()
	check("through a stored peer, just after a stop", asker, "n1")
}
