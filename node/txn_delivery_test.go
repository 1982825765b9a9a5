package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/peers"
	"shardkv/node/router"
)

// tappedPeers counts the queries of a router, and can hold its writes back.
type tappedPeers struct {
	*peers.Peers
	router    *router.Router
	self      string
	remote    atomic.Int64 // queries
	catchUps  atomic.Int64 // reads that make a follower ask its leader
	hold      atomic.Bool
	throttle  atomic.Bool // refuses Commits
	throttled atomic.Int64

	mu   sync.Mutex
	held []func()
}

// tap returns a connection to a further router of a node.
func tap(t *testing.T, n *Node, timeout time.Duration) (*txnClient, *tappedPeers) {
	p := &tappedPeers{Peers: n.peers, self: n.dir.Node()}
	r, err := router.Open(router.Config{Self: p.self, Shards: n.cfg.Cluster.Shards, Timeout: timeout, Table: p, Sender: p, Querier: p})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	p.router = r
	return &txnClient{Conn: r.Conn(), t: t}, p
}

func (p *tappedPeers) Query(ctx context.Context, node string, gid shard.GID, queries []txn.Query) ([]txn.Answer, error) {
	if node != p.self {
		p.remote.Add(int64(len(queries)))
	}
	return p.Peers.Query(ctx, node, gid, queries)
}

func (p *tappedPeers) ReadReplica(ctx context.Context, node string, gid shard.GID, reads []group.Read) ([]group.ReadReply, error) {
	p.catchUps.Add(1)
	return p.Peers.ReadReplica(ctx, node, gid, reads)
}

func (p *tappedPeers) Execute(ctx context.Context, node string, gid shard.GID, batches []machine.Batch) ([]machine.BatchReply, error) {
	if step := batches[0].Step; step != nil && step.Kind == txn.Commit && p.throttle.Load() {
		p.throttled.Add(1)
		return []machine.BatchReply{{Code: machine.Throttled}}, nil
	}
	if !p.hold.Load() {
		return p.Peers.Execute(ctx, node, gid, batches)
	}
	late := slices.Clone(batches)
	for i := range late {
		late[i].Commands = slices.Clone(late[i].Commands)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held = append(p.held, func() { _, _ = p.Peers.Execute(context.Background(), node, gid, late) })
	return nil, errors.New("the connection broke")
}

// release delivers the first message that was held back.
func (p *tappedPeers) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held[0]()
	p.held = nil
}

// If this fails, a write or a transaction that timed out lands after a later command of its connection.
func TestTimedOutWritesAreFenced(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		n := twoGroups(t)
		c, p := tap(t, n, time.Minute)
		for i, test := range []struct {
			transaction bool
			later       func(k string)
		}{
			{true, func(k string) { c.want("nil", "GET %s", k) }},
			{true, func(k string) { c.run(multi("GET other", "DEL "+k)) }},
			{false, func(k string) { c.run(multi("GET other", "DEL "+k)) }},
			{false, func(k string) { c.want("nil nil", "MGET %s %s", k, keyOfGroup(n, 2, "far")) }},
		} {
			k := keyOfGroup(n, 1, fmt.Sprint("late", i))
			p.hold.Store(true)
			ctx, cancel := context.WithCancel(t.Context())
			got := make(chan string)
			go func() {
				if test.transaction {
					_, err := c.Run(ctx, multi("SET "+k+" late"), false)
					got <- fmt.Sprint(err)
				} else {
					got <- string(c.Do(ctx, []kv.Command{parseLine("SET " + k + " late")}, c.opt)[0].Data)
				}
			}()
			await(t, "a retry", func() bool { p.mu.Lock(); defer p.mu.Unlock(); return len(p.held) > 8 })
			cancel()
			if reply := <-got; !strings.HasPrefix(reply, "TIMEOUT") {
				t.Fatalf("%d: %s", i, reply)
			}
			c.EndPipeline()
			p.hold.Store(false)
			test.later(k)
			p.release()
			c.want("nil", "GET %s", k)
		}
	})
}
