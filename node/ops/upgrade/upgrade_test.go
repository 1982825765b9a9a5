package upgrade

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/membership"
	"shardkv/node/api"
)

// world is a cluster as node a sees it; names are also node ids.
type world struct {
	version version.Cluster
	status  api.Status
	gossip  []membership.Member
	probes  map[string]probe
	raised  func()
}

func newWorld() *world {
	w := &world{version: version.V1, probes: map[string]probe{}, raised: func() {}}
	w.status.Cluster.ID, w.status.Ctrler.Leader = "id", "a"
	for _, name := range []string{"a", "b", "c"} {
		w.status.Members = append(w.status.Members, api.Member{Node: name, ID: name, Alive: true})
		w.gossip = append(w.gossip, membership.Member{Name: name, Node: name, Alive: true, Supports: version.Latest})
		w.probes[name] = probe{Supports: version.Latest}
	}
	return w
}

func (w *world) Handle(transport.Kind, transport.Handler) {}
func (w *world) Version() version.Cluster                 { return w.version }

func (w *world) Raise(to version.Cluster) error {
	w.version = max(w.version, to)
	w.raised()
	return nil
}

func (w *world) Ask(_ context.Context, node string, _ transport.Kind, _ []byte) ([]byte, error) {
	if p, ok := w.probes[node]; ok {
		return json.Marshal(p)
	}
	return nil, transport.ErrNotSent
}

func (w *world) service() *Service {
	return New(Config{
		Self: "a", Net: w,
		Gossip:    func() []membership.Member { return w.gossip },
		Status:    func(context.Context) api.Status { return w.status },
		Joined:    func() bool { return true },
		ConfigNum: func() uint64 { return 0 },
		Founders:  func(uint32) []string { return []string{"c", "d"} },
		Names:     func() []string { return []string{"a", "b", "c", "former"} },
		Led:       func() map[uint32]version.Cluster { return map[uint32]version.Cluster{0: w.version} },
	})
}

func TestFinalize(t *testing.T) {
	rollBack := func(w *world) { delete(w.probes, "c") }
	kill := func(w *world) { rollBack(w); w.status.Members[2].Alive = false }
	for _, c := range []struct {
		name    string
		arrange func(*world)
		without string
		version version.Cluster
		want    string // in the warnings and the error
	}{
		{"all new", func(*world) {}, "", version.Latest, "started again: former] <nil>"},
		{"former member named", func(*world) {}, "former", version.Latest, "[] <nil>"},
		{"old, though gossip says new", rollBack, "c", version.V1, "no answer from c"},
		{"old and declared gone", func(w *world) { rollBack(w); w.gossip[2].Supports = 0 }, "c", version.V1, "an old release runs on c"},
		{"dead", kill, "", version.V1, "no answer from c"},
		{"dead and declared gone", kill, "c", version.Latest, "<nil>"},
		{"mistyped name", kill, "x", version.V1, `no member "x"`},
		{"a whole group is down", func(w *world) { w.status.Groups = []api.Group{{GID: 2}} }, "", version.V1, "no answer from d"},
		{"status lacks an old node that gossip has", func(w *world) {
			w.gossip = append(w.gossip, membership.Member{Name: "new", Node: "new", Alive: true})
		}, "", version.V1, "no answer from new"},
		{"only another node hears it", func(w *world) {
			w.probes["b"] = probe{Supports: version.Latest, Hears: map[string]string{"far": "far"}}
		}, "", version.V1, "no answer from far"},
		{"this node's config is old", func(w *world) { w.status.Config.Num = 2 }, "", version.V1, "does not know config 2"},
		{"no ctrler leader", func(w *world) { w.status.Ctrler.Leader = "" }, "", version.V1, "no leader"},
		{"rolled back after the probe", func(w *world) { w.raised = func() { rollBack(w) } }, "", version.Latest, "waits for c"},
		{"a log lags", func(w *world) {
			w.status.Groups = []api.Group{{GID: 2, Leader: "b", Servers: []api.Server{{Alive: true}}}}
		}, "", version.Latest, "waits for group 2"},
		{"repeated", func(w *world) { kill(w); w.version = version.Latest }, "", version.Latest, "[] <nil>"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			c.arrange(w)
			ctx, cancel := context.WithTimeout(t.Context(), api.FinalizeBudget)
			defer cancel()
			done, err := w.service().Finalize(ctx, strings.Fields(c.without))
			if got := fmt.Sprint(done.Warnings, err); w.version != c.version || !strings.Contains(got, c.want) {
				t.Errorf("%s: version %d and %q, want %d and %q", c.name, w.version, got, c.version, c.want)
			}
		})
	}
}

func TestBootstrap(t *testing.T) {
	for _, c := range []struct {
		voters         string
		supports, want version.Cluster // of node c; of the cluster
	}{
		{"a b c", version.Latest, version.Latest},
		{"a b c", 0, version.V1},
		{"a", 0, version.V1},
		{"a b unheard", version.Latest, version.V1},
	} {
		w := newWorld()
		w.gossip[2].Supports = c.supports
		if err := w.service().Bootstrap(strings.Fields(c.voters)); err != nil || w.version != c.want {
			t.Errorf("%+v: version %d, %v", c, w.version, err)
		}
	}
}

func TestOldMemberIsNamed(t *testing.T) {
	w := newWorld()
	w.version = version.Floor
	w.gossip[1].Supports = version.Floor - 1
	w.gossip[2].Supports = version.Floor - 1
	w.gossip[2].Alive = false
	if got := w.service().Problems(); len(got) != 1 || !strings.HasPrefix(got[0], "b runs a release that is too old") {
		t.Errorf("the problems are %q", got)
	}
}
