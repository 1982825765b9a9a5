package membership

import (
	"strings"
	"testing"
)

// oldCluster opens three members that list the first so many of them as seeds.
func oldCluster(t *testing.T, seeds int, edit func(*Config)) (configs []Config, lists []*List) {
	t.Helper()
	configs = []Config{conf(t, 1), conf(t, 2), conf(t, 3)}
	for i := range configs {
		c := &configs[i]
		c.Self.Cluster = "old"
		for _, seed := range configs[:seeds] {
			c.Join = append(c.Join, seed.Bind)
		}
		if edit != nil {
			edit(c)
		}
		lists = append(lists, open(t, *c))
		settleNow(t, lists[i])
	}
	for _, l := range lists {
		until(t, "three meet", sees(l, "n1", "n2", "n3"))
	}
	return configs, lists
}

// wiped returns a node's configuration with an empty data directory.
func wiped(c Config) Config {
	c.Self.Node, c.Self.Cluster, c.PeersFile = "f"+c.Self.Node[1:], "", ""
	return c
}

func adopt(t *testing.T, l *List, cluster string) {
	t.Helper()
	if err := l.Update(func(m *Member) { m.Cluster = cluster }); err != nil {
		t.Fatal(err)
	}
}

func TestReusedAddressIsLeftAlone(t *testing.T) {
	for name, c := range map[string]struct {
		seeds         int
		left, removed bool
	}{
		"a seed has left":           {seeds: 3, left: true},
		"a seed has died":           {seeds: 3},
		"the only seed has left":    {seeds: 1, left: true},
		"the only seed was removed": {seeds: 1, removed: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			removed := map[string]bool{conf(t, 1).Self.Node: c.removed}
			configs, old := oldCluster(t, c.seeds, func(c *Config) { c.Removed = func() map[string]bool { return removed } })
			if c.left {
				if err := old[0].Leave(patience); err != nil {
					t.Fatal(err)
				}
			}
			old[0].Close()
			for _, l := range old[1:] {
				until(t, "it is gone", sees(l, "n2", "n3"))
				l.noteRemovals()
			}
			config := wiped(configs[0])
			config.Join = []string{config.Bind}
			reused := open(t, config)
			for _, cluster := range []string{"", "new"} {
				adopt(t, reused, cluster)
				for _, l := range old[1:] {
					l.joinMissing(t.Context())
					_ = l.gossip.UpdateNode(patience) // is gossiped to the dead too
					if len(reused.Members()) != 1 || len(reused.Conflict()) > 0 || l.Members()[0].Node == config.Self.Node {
						t.Fatalf("in cluster %q it sees %v, and the old cluster sees %v", cluster, alive(reused), alive(l))
					}
				}
			}
		})
	}
}

func TestWipedSeedComesBack(t *testing.T) {
	for name, seeds := range map[string]int{"the only seed": 1, "one of three": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			configs, old := oldCluster(t, seeds, nil)
			old[0].Close()
			until(t, "it is gone", sees(old[1], "n2", "n3"))
			l := open(t, wiped(configs[0]))
			until(t, "it finds the cluster", sees(l, "n1", "n2", "n3"))
			adopt(t, l, "old")
			until(t, "it is admitted", func() bool { return strings.HasPrefix(old[1].Members()[0].Node, "f") })
		})
	}
}

// A seed that has gone to another cluster neither takes the old cluster's new nodes, nor ends
// those that restart.
func TestSeedOfAnotherCluster(t *testing.T) {
	t.Parallel()
	configs, old := oldCluster(t, 3, nil)
	old[0].Close()
	until(t, "it is gone", sees(old[1], "n2", "n3"))
	config := wiped(configs[0])
	config.Self.Name, config.Self.Cluster, config.Join = "reused", "new", nil
	settleNow(t, open(t, config))

	old[2].Close()
	l := open(t, wiped(configs[2]))
	l.resolve(t.Context())
	l.joinMissing(t.Context())
	until(t, "a wiped member finds the old cluster only", sees(l, "n2", "n3"))

	l.Close()
	old[1].Close()
	l = open(t, configs[1])
	l.resolve(t.Context())
	l.joinMissing(t.Context())
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mismatch {
		t.Error("the first node to restart takes its seeds for another cluster")
	}
}

func TestSetJoinReplacesTheSeeds(t *testing.T) {
	t.Parallel()
	seed := conf(t, 1)
	open(t, seed)
	l := open(t, conf(t, 2, freeAddr(t)))
	l.SetJoin([]string{seed.Bind})
	until(t, "the new seed is joined", sees(l, "n1", "n2"))
	if !l.Seeds()[seed.Self.Node] || len(l.Unheard()) > 0 {
		t.Errorf("seeds %v, unheard %v", l.Seeds(), l.Unheard())
	}
	if dialled := l.missing(); len(dialled) > 0 {
		t.Errorf("it still dials %v", dialled)
	}
}
