// Package diagnostics answers an operator's questions about the whole cluster: what fills
// the disks, what a key holds, which commands are slow, and who sends the most.
//
// It works only while somebody asks. Each answer is limited to what the asking user could
// learn with Redis commands.
package diagnostics

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"shardkv/group"
	"shardkv/internal/diag"
	"shardkv/internal/shard"
	"shardkv/node/access/acl"
	"shardkv/node/access/rights"
	"shardkv/node/api"
	"shardkv/node/peers/peercall"
	"shardkv/node/peers/topology"
	"shardkv/node/router"
)

const (
	// gatherTimeout is how long a node may take to list its clients or slow commands.
	gatherTimeout = 3 * time.Second
	// clientsPerNode of the busiest connections fit one message.
	clientsPerNode = 10_000
	maxSources     = 10
)

// Config connects a Service to its node.
type Config struct {
	Self    string           // this node's id
	Net     peercall.Network // on which the node can also call itself
	Table   func() *topology.Table
	Replica func(shard.GID) *group.Group // nil if none is open
	Router  *router.Router
	Joined  func() bool // whether the node has met its cluster
}

// Service is one node's part.
type Service struct {
	cfg      Config
	sampling chan struct{} // limits the groups that are sampled here at once
}

// New returns the service and has it answer the other nodes.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, sampling: make(chan struct{}, maxSampling)}
	spaceCall.Handle(cfg.Net, s.serveSpace)
	return s
}

// Slowlog returns the slowest commands in the slow logs of all nodes.
func (s *Service) Slowlog(ctx context.Context, u *acl.User, count int) diag.List[diag.SlowCommand] {
	q := diag.ClientQuery{OnlyUser: !rights.SeesOthersCommands(u), User: u.Name, Count: count}
	list := gather(ctx, s.cfg, peercall.Slowlog, q, func(c *diag.SlowCommand, node string) { c.Node = node })
	list.Items = first(list.Items, count, diag.SlowestFirst)
	return list
}

// Clients returns the busiest connections of all nodes, and the sums of all by their source. It
// takes a second to measure them.
func (s *Service) Clients(ctx context.Context, u *acl.User, count int, byBytes bool) diag.Clients {
	q := diag.ClientQuery{OnlyUser: !rights.SeesOthersConnections(u), User: u.Name, Count: clientsPerNode}
	list := gather(ctx, s.cfg, peercall.BusyClients, q, func(c *diag.Client, node string) { c.Node = node })
	order := diag.MostCommandsFirst
	if byBytes {
		order = diag.MostBytesFirst
	}
	all := diag.Clients{List: list, Connections: len(list.Items)}
	all.Sources = first(sumBySource(list.Items), maxSources, func(a, b diag.Source) int { return order(a.Rates, b.Rates) })
	all.Items = first(list.Items, count, func(a, b diag.Client) int {
		return cmp.Or(order(a.Rates, b.Rates), cmp.Compare(b.Commands, a.Commands))
	})
	return all
}

// sumBySource shows a program whose load is spread over many connections.
func sumBySource(clients []diag.Client) []diag.Source {
	sources := []diag.Source{}
	index := map[diag.Source]int{}
	for _, c := range clients {
		host, _, _ := net.SplitHostPort(c.Addr)
		source := diag.Source{Host: host, User: c.User}
		i, known := index[source]
		if !known {
			i = len(sources)
			index[source] = i
			sources = append(sources, source)
		}
		sources[i].Connections++
		sources[i].CommandRate += c.CommandRate
		sources[i].ByteRate += c.ByteRate
	}
	return sources
}

func first[T any](list []T, count int, order func(a, b T) int) []T {
	slices.SortFunc(list, order)
	return list[:min(len(list), count)]
}

// gather joins the lists of all nodes.
func gather[T any](ctx context.Context, cfg Config, call peercall.Method[diag.ClientQuery, []T], q diag.ClientQuery, setNode func(*T, string)) diag.List[T] {
	ctx, cancel := context.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	table := cfg.Table()
	answers := call.AskAll(ctx, cfg.Net, table.LiveNodes(), q)
	list := diag.List[T]{Items: []T{}, OwnOnly: q.OnlyUser}
	for id, node := range table.Nodes {
		items, answered := answers[id]
		if !answered {
			list.Unanswered = append(list.Unanswered, node.Name)
		}
		for i := range items {
			setNode(&items[i], node.Name)
		}
		list.Items = append(list.Items, items...)
	}
	slices.Sort(list.Unanswered)
	return list
}

func toArgs(words []string) [][]byte {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	return args
}

func forbidden(denial error) error {
	return &api.Error{Status: http.StatusForbidden, Text: fmt.Sprintf("%v: use another user (the CLI takes it from SHARDKV_USER)", denial)}
}

func unavailable(text string) error {
	return &api.Error{Status: http.StatusServiceUnavailable, Text: text}
}
