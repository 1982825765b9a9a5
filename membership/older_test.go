package membership

import (
	"net/netip"
	"os"
	"slices"
	"testing"

	"shardkv/internal/version"
)

func TestOlder(t *testing.T) {
	t.Parallel()
	member := func(i int, supports version.Cluster, join ...string) Config {
		c := conf(t, i, join...)
		c.Self.Cluster = "ours"
		c.Self.Supports = supports
		return c
	}
	seed := member(1, version.Floor)
	first := open(t, seed)
	old := open(t, member(2, version.Floor-1, seed.Bind))
	oldest := member(3, 0, seed.Bind)
	open(t, oldest)
	until(t, "three members", sees(first, "n1", "n2", "n3"))
	check := func(what string, c Config, want ...string) {
		t.Helper()
		if got, err := Older(t.Context(), c, version.Floor); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v; want %q", what, got, err, want)
		}
	}

	asker := member(4, version.Latest, freeAddr(t), seed.Bind)
	check("through a seed", asker, "n2", "n3")
	if _, err := os.Stat(asker.PeersFile); err == nil || len(first.Members()) != 3 {
		t.Errorf("asking has left a trace; the members are %v", alive(first))
	}
	asker.Self.Cluster = ""
	check("a new node", asker, "n2", "n3")
	asker.Self.Cluster = "another"
	check("a node of another cluster", asker)

	asker = member(4, version.Latest)
	if err := writePeers(asker.PeersFile, []netip.AddrPort{netip.MustParseAddrPort(oldest.Bind)}); err != nil {
		t.Fatal(err)
	}
	old.Close()
	check("through a stored peer, just after a stop", asker, "n3")
}
