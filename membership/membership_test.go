package membership

import (
	"maps"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestNodesFindEachOther(t *testing.T) {
	t.Parallel()
	c1 := conf(t, 1)
	c2 := conf(t, 2, c1.Bind)
	c3 := conf(t, 3)
	c1.Join = []string{c1.Bind, c2.Bind, c3.Bind} // itself too
	a, b := open(t, c1), open(t, c2)
	until(t, "two nodes meet", func() bool { return sees(a, "n1", "n2")() && sees(b, "n1", "n2")() })
	if got := a.Unheard(); !slices.Equal(got, []string{c3.Bind}) {
		t.Errorf("unheard: %v", got)
	}
	c := open(t, c3) // is joined, joins nobody
	until(t, "the third is found", func() bool { return sees(c, "n1", "n2", "n3")() && sees(b, "n1", "n2", "n3")() })
	until(t, "everybody is heard", func() bool { return len(a.Unheard()) == 0 })
	for _, m := range b.Members() {
		if m.Name != "n1" {
			continue
		}
		want := c1.Self
		want.Alive, want.Gossip = true, c1.Bind
		if !reflect.DeepEqual(m, want) {
			t.Errorf("member as gossiped:\n%+v\nwant:\n%+v", m, want)
		}
	}
	a.Update(func(m *Member) { m.Cluster, m.Formed, m.Name = "c1", true, "other" })
	until(t, "an update spreads", func() bool {
		m := c.Members()[0]
		return m.Cluster == "c1" && m.Formed && m.Name == "n1"
	})
	select {
	case <-c.Changed():
	case <-time.After(patience):
		t.Error("no wake-up after a change")
	}
}

func TestDeadNodesShowAndComeBack(t *testing.T) {
	t.Parallel()
	c1 := conf(t, 1)
	c2, c3 := conf(t, 2, c1.Bind), conf(t, 3, c1.Bind)
	a, b, c := open(t, c1), open(t, c2), open(t, c3)
	until(t, "three meet", func() bool { return sees(a, "n1", "n2", "n3")() && sees(b, "n1", "n2", "n3")() })
	died := time.Now()
	c.Close()
	until(t, "the dead one shows", func() bool { return sees(a, "n1", "n2")() && sees(b, "n1", "n2")() })
	t.Logf("dead after %v", time.Since(died))
	if m := a.Members(); len(m) != 3 || m[2].Alive {
		t.Errorf("dead member forgotten: %+v", m)
	}
	c3.Bind = freeAddr(t) // it comes back at another address
	c = open(t, c3)
	until(t, "it is back", func() bool { return sees(a, "n1", "n2", "n3")() && sees(b, "n1", "n2", "n3")() })
	if got := a.Members()[2].Gossip; got != c3.Bind {
		t.Errorf("still at %s, not %s", got, c3.Bind)
	}
	if err := c.Leave(5 * time.Second); err != nil {
		t.Fatal(err)
	}
	c.Close()
	until(t, "who left for good is gone", func() bool { return len(a.Members()) == 2 && len(b.Members()) == 2 })
}

func TestQuickReturnAtAnotherAddress(t *testing.T) {
	t.Parallel()
	c1 := conf(t, 1)
	c2 := conf(t, 2, c1.Bind)
	a, b := open(t, c1), open(t, c2)
	until(t, "two meet", func() bool { return sees(a, "n1", "n2")() && sees(b, "n1", "n2")() })
	b.Close()
	c2.Bind = freeAddr(t)
	b = open(t, c2) // while a still thinks it alive at the old one
	until(t, "it is back", func() bool {
		return sees(b, "n1", "n2")() && sees(a, "n1", "n2")() && a.Members()[1].Gossip == c2.Bind
	})
	select {
	case err := <-b.Conflict():
		t.Errorf("its own past counts as a conflict: %v", err)
	case err := <-a.Conflict():
		t.Errorf("a member's conflict: %v", err)
	default:
	}
}

func TestWipedNodeTakesItsNameBack(t *testing.T) {
	c1 := conf(t, 1)
	c2 := conf(t, 2, c1.Bind)
	a, b := open(t, c1), open(t, c2)
	until(t, "two meet", sees(a, "n1", "n2"))
	b.Close()
	c2.Self.Node = strings.Repeat("f", 32) // same address, another id
	open(t, c2)
	until(t, "the new id is known", func() bool { return a.Members()[1].Node == c2.Self.Node && a.Members()[1].Alive })
}

func TestLastKnownPeersAreEnough(t *testing.T) {
	t.Parallel()
	c1 := conf(t, 1)
	c2 := conf(t, 2, c1.Bind)
	a, b := open(t, c1), open(t, c2)
	until(t, "they meet", sees(a, "n1", "n2"))
	until(t, "the peer is written down", func() bool { return len(readPeers(c2.PeersFile, b.log)) == 1 })
	b.Close()
	until(t, "the other forgets", sees(a, "n1"))
	a.Close()
	c1.Join, c2.Join = nil, nil
	open(t, c1)
	b = open(t, c2)
	until(t, "they meet without a configured address", sees(b, "n1", "n2"))
}

func TestKeysAndNamesKeepClustersApart(t *testing.T) {
	t.Parallel()
	c1 := conf(t, 1)
	c1.Key = []byte("0123456789abcdef")
	same, plain, other, named := conf(t, 2, c1.Bind), conf(t, 3, c1.Bind), conf(t, 4, c1.Bind), conf(t, 5, c1.Bind)
	same.Key, other.Key, named.Key = c1.Key, []byte("fedcba9876543210"), c1.Key
	named.ClusterName = "test"
	a, b := open(t, c1), open(t, same)
	began, strangers := time.Now(), []*List{open(t, plain), open(t, other), open(t, named)}
	until(t, "the same key is heard", func() bool { return sees(a, "n1", "n2")() && sees(b, "n1", "n2")() })
	for _, l := range strangers {
		if got := alive(l); len(got) != 1 {
			t.Errorf("a stranger sees %v", got)
		}
		if got := l.Unheard(); !slices.Equal(got, []string{c1.Bind}) {
			t.Errorf("a stranger does not name the address: %v", got)
		}
		if l.Alone() && time.Since(began) < settledAfter {
			t.Error("a stranger is called alone before it has looked for long")
		}
		settleNow(t, l)
		if !l.Alone() {
			t.Error("a stranger does not know that it is alone")
		}
	}
	settleNow(t, a)
	if a.Alone() {
		t.Error("a member is called alone")
	}
	if got := alive(a); len(got) != 2 {
		t.Errorf("strangers seen: %v", got)
	}
}

func TestAnotherInterfaceIsHeard(t *testing.T) {
	c1 := conf(t, 1)
	_, port, _ := strings.Cut(c1.Bind, ":")
	c1.Advertise, c1.Bind = c1.Bind, "0.0.0.0:"+port
	c2 := conf(t, 2, "127.0.0.2:"+port) // answers there, advertises 127.0.0.1
	c1.Join = []string{"127.0.0.2:" + port}
	a, b := open(t, c1), open(t, c2)
	until(t, "the alias is heard", func() bool { return len(b.Unheard()) == 0 && len(a.Unheard()) == 0 })
}

// If this fails, a cluster whose gossip.join has names never forms: a name often has an IPv6
// address too, at which nobody listens, and a host's own is a loopback address there.
func TestNamesAreHeard(t *testing.T) {
	addrs := func(list ...string) (out []netip.AddrPort) {
		for _, a := range list {
			out = append(out, netip.MustParseAddrPort(a))
		}
		return out
	}
	l := &List{own: addrs("10.0.0.1:7381")[0], bound: addrs("0.0.0.0:7381")[0],
		others: map[string]*record{"b": {Member: Member{Alive: true}, addr: addrs("10.0.0.2:7381")[0]}}}
	for _, c := range []struct {
		resolved []netip.AddrPort
		want     []string
	}{
		{nil, []string{"x:7381"}},
		{addrs("10.0.0.2:7381"), nil},
		{addrs("10.0.0.2:7381", "[fd00::2]:7381"), nil},
		{addrs("127.0.1.1:7381"), nil},
		{addrs("127.0.1.1:7391"), []string{"x:7381 (127.0.1.1:7391)"}},
		{addrs("10.0.0.2:7381", "10.0.0.3:7381"), []string{"x:7381 (10.0.0.3:7381)"}},
		{addrs("10.0.0.3:7381", "[fd00::3]:7381"), []string{"x:7381 (10.0.0.3:7381)", "x:7381 ([fd00::3]:7381)"}},
	} {
		l.config.Join, l.resolved = []string{"x:7381"}, map[string][]netip.AddrPort{"x:7381": c.resolved}
		if got := l.Unheard(); !slices.Equal(got, c.want) {
			t.Errorf("%v: unheard %v, want %v", c.resolved, got, c.want)
		}
	}
}

func TestOpenNamesWhatIsWrong(t *testing.T) {
	for want, edit := range map[string]func(*Config){
		"no node name":     func(c *Config) { c.Self.Name = "" },
		"32 hex digits":    func(c *Config) { c.Self.Node = "xyz" },
		"no cluster name":  func(c *Config) { c.ClusterName = "" },
		"gossip key":       func(c *Config) { c.Key = []byte("short") },
		"gossip address":   func(c *Config) { c.Bind = "nowhere" },
		"shorten its host": func(c *Config) { c.Self.Peer = strings.Repeat("h", 250) + ":1"; c.Self.HTTP = c.Self.Peer },
	} {
		c := conf(t, 1)
		edit(&c)
		if l, err := Open(t.Context(), c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
			if l != nil {
				l.Close()
			}
		}
	}
	l := open(t, conf(t, 1))
	if err := l.Update(func(m *Member) { m.Version = strings.Repeat("v", 500) }); err == nil || l.Members()[0].Version != "0.1" {
		t.Errorf("too large an update: %v", err)
	}
}

// If this fails, a node that is ready dials its dead peers and looks up names as
// often as it is told that it is ready, which is several times a second.
func TestReadyNodesSearchSeldom(t *testing.T) {
	t.Parallel()
	dead, err := net.Listen("tcp", freeAddr(t)) // counts who looks for it
	if err != nil {
		t.Fatal(err)
	}
	defer dead.Close()
	var dials atomic.Int32
	go func() {
		for {
			c, err := dead.Accept()
			if err != nil {
				return
			}
			dials.Add(1)
			c.Close()
		}
	}()
	seed := conf(t, 2) // Without any seed that is up, a node searches often.
	open(t, seed)
	l := open(t, conf(t, 1, dead.Addr().String(), seed.Bind))
	until(t, "they meet", sees(l, "n1", "n2"))
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(8 * rejoinApart); time.Now().Before(end); <-tick.C {
		l.Ready(true)
	}
	if n := dials.Load(); n > 2 { // as it starts, and as it becomes ready
		t.Errorf("%d dials within %v", n, 8*rejoinApart)
	}
}

func TestSeedsAreWhomJoinNames(t *testing.T) {
	first, second, third := conf(t, 1), conf(t, 2), conf(t, 3)
	_, port, _ := net.SplitHostPort(second.Bind)
	var lists []*List
	for _, c := range []Config{first, second, third} {
		c.Join = []string{first.Bind, "localhost:" + port}
		lists = append(lists, open(t, c))
	}
	want := map[string]bool{first.Self.Node: true, second.Self.Node: true}
	for _, l := range lists {
		until(t, "all meet", sees(l, "n1", "n2", "n3"))
		until(t, "the first two are the seeds", func() bool { return maps.Equal(l.Seeds(), want) })
	}
}
