package node

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"shardkv/internal/version"
	"shardkv/node/api"
	"shardkv/node/config"
	"shardkv/node/messaging/pubsub"
)

// listener is a subscriber to keyspace channels.
type listener struct {
	*goredis.PubSub
	t    *testing.T
	node *Node
}

func listenTo(t *testing.T, n *Node, user, pattern string) listener {
	c := goredis.NewClient(&goredis.Options{Addr: n.redis.Addr().String(), Username: user, Password: "secret", ReadTimeout: time.Minute})
	l := listener{c.PSubscribe(t.Context(), pattern), t, n}
	t.Cleanup(func() { l.Close(); c.Close() })
	if _, err := l.ReceiveTimeout(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	return l
}

func (l listener) hadGap() bool {
	families, _ := l.node.metrics.Registry.Gather()
	for _, f := range families {
		if f.GetName() == "shardkv_change_stream_gaps_total" {
			return f.Metric[0].Counter.GetValue() > 0
		}
	}
	return false
}

// want reads as many events as the keys should have, each in a text with spaces.
func (l listener) want(byKey map[string]string) {
	l.t.Helper()
	got, n := map[string][]string{}, 0
	for _, events := range byKey {
		n += len(strings.Fields(events))
	}
	for range n {
		received, err := l.ReceiveTimeout(l.t.Context(), 30*time.Second)
		if err != nil && l.hadGap() {
			l.t.Fatal("the change stream had a gap")
		} else if err != nil {
			l.t.Errorf("waiting for an event: %v", err)
			break
		}
		m := received.(*goredis.Message)
		key := strings.TrimPrefix(m.Channel, "__keyspace@0__:")
		got[key] = append(got[key], m.Payload)
	}
	for key, events := range byKey {
		if !slices.Equal(got[key], strings.Fields(events)) {
			l.t.Fatalf("%s: %.200s, want %.200s", key, strings.Join(got[key], " "), events)
		}
	}
}

// The subscribers are at a node without a replica, and not where the setting is changed.
func TestNotifications(t *testing.T) {
	t.Parallel()
	n := twoGroups(t)
	g := gateway(t, n, func(c *config.Config) {
		secret := []config.Secret{"secret"}
		c.Users = []config.User{
			{Name: "all", Passwords: secret, Access: config.AccessRead},
			{Name: "some", Passwords: secret, Access: config.AccessRead, Keys: []string{"own*"}},
		}
	}, slog.New(slog.DiscardHandler))
	await(t, "the gateway", func() bool {
		return g.ready() == nil && len(g.peers.Config().Groups) == 2 && len(n.livePeers()) == 1 && min(g.trans.Version(), n.trans.Version()) == version.Latest
	})
	all, some := listenTo(t, g, "all", "__keyspace@0__:*"), listenTo(t, g, "some", "*space*")
	wantPipeline(t, n, 1, "SET off v;CONFIG SET notify-keyspace-events Km;CONFIG SET notify-keyspace-events K?", "OK;-ERR;-ERR")
	await(t, "the ctrler", func() bool { return pipeline(t, n, 1, "CONFIG SET notify-keyspace-events KA")[0] == "OK" })
	await(t, "the setting", func() bool { return g.notify.Flags(t.Context()).String() == "AK" })
	g.notify.Subscribed(t.Context(), pubsub.Pattern, []string{"*"}) // CONFIG SET does not wait long for a slow host

	pipeline(t, n, 1, "SET off v;DEL off;SET own v PX 1")
	all.want(map[string]string{"off": "set del", "own": "set expire expired"})
	some.want(map[string]string{"own": "set expire expired"})

	// A transaction in parts reports a key once.
	pipeline(t, n, 1, "MULTI;RPUSH long"+strings.Repeat(" e", 20_000)+";SET short v;EXEC;LPOP long")
	all.want(map[string]string{"long": "rpush lpop", "short": "set"})

	// Shards move under chained pipelines.
	const rounds = 16
	var moves sync.WaitGroup
	moves.Go(func() {
		for s := range 8 {
			to := 3 - n.peers.Config().Owners[s]
			if _, err := n.admin.Change(t.Context(), api.Change{Verb: api.Move, Shard: s, To: uint32(to), RequestID: fmt.Sprint(s)}); err != nil {
				t.Error(err)
			}
		}
	})
	want := map[string]string{}
	for range rounds {
		for i, reply := range pipeline(t, n, 20, "RPUSH k# e;LPOP k#") {
			if strings.HasPrefix(reply, "-") {
				moves.Wait()
				t.Fatalf("a write got %s while shards moved", reply)
			}
			want[fmt.Sprint("k", i/2)] += []string{"rpush ", "lpop del "}[i%2]
		}
	}
	moves.Wait()
	all.want(want)

	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n, err := Open(t.Context(), n.cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	await(t, "the setting after a restart", func() bool { return n.notify.Flags(t.Context()).String() == "AK" })
}
