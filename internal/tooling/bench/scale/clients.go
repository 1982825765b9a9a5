package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/bench/load"
	"shardkv/internal/tooling/harness"
)

// The kinds of clients differ in the node that they connect to.
const (
	sentinel = "sentinel" // the master that Sentinel names to the client's address
	spread   = "spread"   // each node equally often, as behind a load balancer
	aware    = "aware"    // the leader of each request's first key
	follower = "follower" // the node that leads the fewest groups
)

var kinds = []string{sentinel, spread, aware, follower}

// sources is how many loopback addresses the Sentinel clients have.
const sources = 240

// endpoint is where a connection goes. An empty source leaves the local address to the kernel.
type endpoint struct {
	Source string `json:"source"`
	Addr   string `json:"addr"`
}

func (e endpoint) client() *harness.Client {
	return &harness.Client{Addr: e.Addr, Source: net.ParseIP(e.Source)}
}

// route tells one client where to send a request that begins with this key.
type route func(key string) endpoint

func always(e endpoint) route { return func(string) endpoint { return e } }

// routes returns a route for each of count clients.
func routes(ctx context.Context, c *harness.Cluster, kind string, count int) ([]route, error) {
	switch kind {
	case sentinel:
		return sentinelRoutes(c, count)
	case spread:
		return spreadRoutes(c, count), nil
	case aware:
		slots, err := load.OpenCluster(load.Spec{Addrs: []string{c.Nodes[0].Client}, Timeout: 10 * time.Second})
		toLeader := func(key string) endpoint { return endpoint{Addr: slots.Leader(shard.Slot([]byte(key)))} }
		return slices.Repeat([]route{toLeader}, count), err
	default:
		led, _, err := leaders(ctx, c)
		node := c.Nodes[slices.Index(led, slices.Min(led))]
		return slices.Repeat([]route{always(endpoint{Addr: node.Client})}, count), err
	}
}

func sentinelRoutes(c *harness.Cluster, count int) (all []route, err error) {
	for i := range count {
		master, err := askSentinel(c, i)
		if err != nil {
			return nil, err
		}
		all = append(all, always(master))
	}
	return all, nil
}

// spreadRoutes shuffles the clients, so that producers and workers do not keep to alternate nodes.
func spreadRoutes(c *harness.Cluster, count int) (all []route) {
	sameEachRun := rand.New(rand.NewPCG(1, 1))
	for _, i := range sameEachRun.Perm(count) {
		all = append(all, always(endpoint{Addr: c.Nodes[i%len(c.Nodes)].Client}))
	}
	return all
}

// askSentinel returns the master of the client with this number.
func askSentinel(c *harness.Cluster, client int) (endpoint, error) {
	e := endpoint{Source: fmt.Sprint("127.0.0.", 2+client%sources), Addr: c.Nodes[client%len(c.Nodes)].Client}
	conn := e.client()
	defer conn.Close()
	reply, _, err := conn.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
	if err != nil {
		return e, fmt.Errorf("ask Sentinel: %w", err)
	}
	hostAndPort, _ := reply.([]any)
	if len(hostAndPort) != 2 {
		return e, fmt.Errorf("ask Sentinel: the reply is %v", reply)
	}
	e.Addr = fmt.Sprintf("%s:%s", hostAndPort...)
	return e, nil
}

// mostAtOneMaster returns how many of count Sentinel clients the most popular node gets.
func mostAtOneMaster(c *harness.Cluster, count int) (most int, err error) {
	all, err := sentinelRoutes(c, count)
	clientsAt := map[string]int{}
	for _, r := range all {
		addr := r("").Addr
		clientsAt[addr]++
		most = max(most, clientsAt[addr])
	}
	return most, err
}

// lastReply returns the last reply to a pipeline, or its first error.
func lastReply(conn *harness.Client, commands [][]string) (reply any, err error) {
	for _, result := range conn.Pipeline(commands...) {
		if result.Err != nil {
			conn.Close() // The rest of an EXEC's reply may be unread.
			return nil, result.Err
		}
		reply = result.Reply
	}
	return reply, nil
}

// pool lends connections, so that cluster-aware clients need not each have one to every node.
type pool struct {
	mu   sync.Mutex
	idle map[endpoint][]*harness.Client
}

func (p *pool) take(e endpoint) *harness.Client {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.idle[e]
	if len(idle) == 0 {
		return e.client()
	}
	p.idle[e] = idle[:len(idle)-1]
	return idle[len(idle)-1]
}

func (p *pool) put(e endpoint, conn *harness.Client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle == nil {
		p.idle = map[endpoint][]*harness.Client{}
	}
	p.idle[e] = append(p.idle[e], conn)
}

// close may be called once nothing is being sent.
func (p *pool) close() {
	for _, idle := range p.idle {
		for _, conn := range idle {
			conn.Close()
		}
	}
}
