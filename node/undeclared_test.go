package node

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"shardkv/group"
	"shardkv/internal/base/sockets"
	"shardkv/internal/tooling/testsize"
	"shardkv/migrate"
	"shardkv/node/local/budget"
	"shardkv/node/redis"
	"shardkv/node/redis/execute"
	"shardkv/node/router"
)

// tappedBackend serves clients through a tap.
type tappedBackend struct {
	backend
	tapped *router.Router
}

func (b tappedBackend) Conn() execute.Backend { return conn{b.tapped.Conn()} }

// tapFollower returns a client of a node that follows both groups of a cluster in virtual time.
func tapFollower(t *testing.T) (*goredis.Client, *tappedPeers) {
	o, dir := DevOptions{Nodes: 3, Groups: 2, Replicas: 3, Shards: 16, ClientPort: devPort(t)}, t.TempDir()
	var nodes []*Node
	t.Cleanup(func() { closeAll(nodes) })
	for i := range o.Nodes {
		n, err := openNode(t, o.node(i, dir), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, n)
	}
	var follower *Node
	await(t, "a node that follows both groups", func() bool {
		for _, n := range nodes {
			one, two := n.replicas.Group(1), n.replicas.Group(2)
			settled := func(g *group.Group) bool {
				return g != nil && !g.Raft().Leading && g.States()[migrate.Serving] == o.Shards/2
			}
			if follower = n; settled(one) && settled(two) && n.allServing(t.Context()) {
				return true
			}
		}
		return false
	})
	_, p := tap(t, follower, time.Minute)
	server, err := redis.Open(sockets.Replace(t.Context(), networkOf(t)), redis.Config{Listen: "127.0.0.1:0", Backend: tappedBackend{backend{follower}, p.router},
		ScriptTimeout: time.Minute, ClusterVersion: follower.trans.Version, Budget: budget.New(budget.Limits{Clients: 1 << 20, Work: budget.DefaultWork}), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	client := goredis.NewClient(&goredis.Options{Addr: server.Addr().String(), Dialer: dialer(t), MaxRetries: -1, ReadTimeout: -1})
	t.Cleanup(func() { client.Close() })
	return client, p
}

// If this fails, a script makes a round trip for each of many undeclared keys, or waits for
// its node's replicas although it could do without.
func TestUndeclaredKeys(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		keys := testsize.Pick(1000, 5000)
		client, p := tapFollower(t)
		var ids []any
		for i := range keys {
			ids = append(ids, i*997%keys)
		}
		if err := client.RPush(t.Context(), "ids", ids...).Err(); err != nil {
			t.Fatal(err)
		}
		value := 0
		for _, c := range []struct {
			name, loop        string
			reads             int
			queries, catchUps int64
		}{
			{"a few", `for i = 1, 40 do read('k' .. i * n / 50) end`, 40, 50, 0},
			{"counter", `for i = 0, n - 1 do read('k' .. i) end`, keys, 50, 0},
			{"list", `for _, id in ipairs(redis.call('LRANGE', 'ids', 0, -1)) do read('k' .. id) end`, keys, 50, 0},
			{"arguments", `for i = #ARGV, 1, -1 do read('k' .. ARGV[i]) end`, keys, 50, 0},
			{"MessagePack", `for _, id in ipairs(cmsgpack.unpack(ARGV[1])) do read('k' .. id) end`, keys, 50, 0},
			{"JSON", `for _, job in ipairs(cjson.decode(ARGV[1]).jobs) do read('k' .. job.id) end`, keys, 50, 0},
			{"KEYS", `for _, k in ipairs(redis.call('KEYS', 'k*')) do read(k) end`, keys, 50, 0},
			{"unpredictable", `for i = 1, n do redis.call('GET', redis.sha1hex(i)) end read('k1') read('k' .. n * 4 / 5)`, 2, 140, 2},
		} {
			for _, last := range []string{"'GET', 'result'", "'SET', 'result', 1"} {
				value++
				pipe := client.Pipeline()
				for i := range keys {
					pipe.Set(t.Context(), fmt.Sprint("k", i), value, 0)
				}
				if _, err := pipe.Exec(t.Context()); err != nil {
					t.Fatal(err)
				}
				script := fmt.Sprintf(`local n, sum = %d, 0
				local function read(key) sum = sum + redis.call('GET', key) end
				%s redis.call(%s) return sum`, keys, c.loop, last)
				var args []any
				switch c.name {
				case "arguments":
					args = ids
				case "MessagePack":
					args = []any{client.Eval(t.Context(), "return cmsgpack.pack(ARGV)", nil, ids...).Val()}
				case "JSON":
					const records = "local t = {} for i, id in ipairs(ARGV) do t[i] = {id = id} end return cjson.encode({jobs = t})"
					args = []any{client.Eval(t.Context(), records, nil, ids...).Val()}
				}
				p.remote.Store(0)
				p.catchUps.Store(0)
				sum, err := client.Eval(t.Context(), script, nil, args...).Int()
				queries, catchUps := p.remote.Load(), p.catchUps.Load()
				t.Logf("%s, %s: %d queries, %d catch-ups", c.name, last, queries, catchUps)
				if sum != value*c.reads || queries > c.queries || catchUps > c.catchUps {
					t.Errorf("the sum is %d, want %d: %v", sum, value*c.reads, err)
				}
			}
		}
	})
}
