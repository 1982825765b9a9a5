//go:build browser

package browser

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/apitest"
	"shardkv/node/api"
)

const largeGroups, shardsPerGroup = 16, shard.MaxShards / 16

// large is a made-up cluster of 48 hosts, with one host down and many moves.
type large struct{ *apitest.Cluster }

func hostName(i int) string {
	if i == 20 {
		return "<b>kv-20</b>"
	}
	return fmt.Sprint("kv-", i)
}

func (l large) Status(ctx context.Context) api.Status {
	s := l.Cluster.Status(ctx)
	s.Cluster.Shards, s.Groups, s.Members = shard.MaxShards, nil, nil
	s.Warnings = []string{hostName(20) + " has changes that a reload does not apply: restart it for [client]"}
	for i := range largeGroups {
		g := api.Group{GID: uint32(i + 1), InConfig: true, Formed: true, Leader: hostName(3 * i), Shards: shardsPerGroup, Keys: 40_123_456, Bytes: 9 << 30}
		for h := 3 * i; h < 3*i+3; h++ {
			name, alive := hostName(h), h != 20
			g.Servers = append(g.Servers, api.Server{Node: name, Voter: true, Alive: alive, Leader: name == g.Leader, Applied: uint64(9000 - h%3*i)})
			s.Members = append(s.Members, api.Member{Node: name, Alive: alive, Client: fmt.Sprintf("192.0.2.%d:7379", h+1), Ctrler: i == 0, Groups: []uint32{g.GID}})
		}
		s.Groups = append(s.Groups, g)
	}
	s.Ctrler = api.Ctrler{Leader: s.Groups[0].Leader, Servers: s.Groups[0].Servers}
	for i := range 300 {
		m := api.Migration{Shard: (600+i%60)*largeGroups + i/60, From: uint32(i/60 + 1), To: 16, State: "pulling", Phase: "waiting", BytesTotal: 9 << 20, Started: time.Now()}
		if i%60 == 0 {
			m.Phase, m.Bytes, m.BytesPerSecond, m.SecondsLeft = "copy", int64(i+30)<<15, 2<<20, 3
		}
		s.Migrations = append(s.Migrations, m)
	}
	return s
}

func (large) Hour(context.Context) []api.TrafficPoint { return nil }

func (large) Shards(context.Context) (list []api.Shard, _ error) {
	for i := range shard.MaxShards {
		list = append(list, api.Shard{Shard: i, GID: uint32(i%largeGroups + 1), Keys: 39_000, Bytes: 9<<20 + int64(i)})
	}
	return list, nil
}

func (large) Traffic(context.Context, bool) api.Traffic {
	rnd := rand.New(rand.NewPCG(1, 2))
	about := func(n int64) api.Rates { return api.Rates{Reads: n + rnd.Int64N(n/8), Writes: n/4 + rnd.Int64N(n/20)} }
	t := api.Traffic{Rates: about(800_000), Groups: map[uint32]api.Rates{}, Nodes: map[string]api.Rates{}}
	for i := range 3 * largeGroups {
		t.Nodes[hostName(i)], t.Groups[uint32(i/3+1)] = about(17_000), about(50_000)
	}
	for range shard.MaxShards {
		t.Shards = append(t.Shards, about(45))
	}
	for range 300 {
		t.History = append(t.History, api.TrafficPoint{Rates: about(800_000), P50: 0.0007, P99: 0.004 + rnd.ExpFloat64()/3000})
	}
	for i := range 10 {
		id := rnd.IntN(shard.MaxShards)
		t.Shards[id] = about(int64(30_000 / (i + 1)))
		t.Keys = append(t.Keys, api.HotKey{Key: strings.Repeat("feed:", i+1), DB: i / 8, Shard: id, GID: uint32(id%largeGroups + 1), Rates: t.Shards[id], Spread: i == 0})
	}
	t.Advice = &api.Advice{Text: "Group 3 carries 11% of the load. To bring the busiest group down to 8%, run:", Moves: []api.SuggestedMove{{Shard: 2100, To: 9}}}
	return t
}

func TestLargeCluster(t *testing.T) {
	c := large{apitest.New()}
	server := httptest.NewServer(api.Handler(api.Options{Cluster: c, Monitor: c}))
	t.Cleanup(server.Close)
	p := open(t, server.URL)
	p.see("totals", "47 of 48")
	p.see("moves", "300 shards moving")
	p.see("hotkeys", "shardkv group move 2100 9")
	p.see("groups", "kv-47 lag 30")
	for _, id := range []string{"problems", "warnings", "groups", "hosts"} {
		p.see(id, "<b>kv-20</b>")
	}
	p.shots("large")
	p.click("label:has([value=size])")
	p.see("legend", "highest: shard 16383")
	p.click("#map")
	p.see("shard-detail", "group [89] · ~39K keys")
	p.click("#theme")
	p.await("getComputedStyle(document.body).colorScheme", "^dark$")
}
