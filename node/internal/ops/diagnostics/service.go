// Package diagnostics answers an operator's questions about the whole cluster: what fills
// the disks, what a key holds, which commands are slow, and who sends the most.
//
// It works only while somebody asks. Each answer is limited to what the asking user could
// learn with Redis commands.
package diagnostics

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"shardkv/group"
	"shardkv/internal/diag"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/node/api"
	"shardkv/node/internal/acl"
	"shardkv/node/internal/command"
	"shardkv/node/internal/peercall"
	"shardkv/node/peers"
	"shardkv/node/router"
)

// gatherTimeout is how long a node may take to list its clients or slow commands.
const gatherTimeout = 3 * time.Second

// Package introspect answers these calls.
var (
	slowlogCall = peercall.New(transport.KindSlowlog, peercall.Gob[diag.ClientQuery](), peercall.Gob[[]diag.SlowCommand]())
	clientsCall = peercall.New(transport.KindBusyClients, peercall.Gob[diag.ClientQuery](), peercall.Gob[[]diag.Client]())
)

// Config connects a Service to its node.
type Config struct {
	Net     peercall.Network // on which the node can also call itself
	Table   func() *peers.Table
	Replica func(shard.GID) *group.Group // nil if none is open
	Router  *router.Router
	Version func() version.Cluster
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
	q := diag.ClientQuery{OnlyUser: permit(u, "SLOWLOG", "GET") != nil, User: u.Name, Count: count}
	return gather(ctx, s.cfg, slowlogCall, q, diag.SlowestFirst, func(c *diag.SlowCommand, node string) { c.Node = node })
}

// Clients returns the busiest connections of all nodes. It takes a second to measure them.
func (s *Service) Clients(ctx context.Context, u *acl.User, count int) diag.List[diag.Client] {
	q := diag.ClientQuery{OnlyUser: permit(u, "CLIENT", "LIST") != nil, User: u.Name, Count: count}
	return gather(ctx, s.cfg, clientsCall, q, diag.BusiestFirst, func(c *diag.Client, node string) { c.Node = node })
}

// gather merges the lists of all live nodes.
func gather[T any](ctx context.Context, cfg Config, call peercall.Method[diag.ClientQuery, []T], q diag.ClientQuery,
	order func(a, b T) int, setNode func(*T, string),
) diag.List[T] {
	ctx, cancel := context.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	table := cfg.Table()
	var live []string
	for id, node := range table.Nodes {
		if node.Alive || node.Answers {
			live = append(live, id)
		}
	}
	answers := call.AskAll(ctx, cfg.Net, live, q)
	list := diag.List[T]{Items: []T{}, OwnOnly: q.OnlyUser}
	for _, id := range live {
		items, answered := answers[id]
		if !answered {
			list.Unanswered = append(list.Unanswered, table.Nodes[id].Name)
		}
		for i := range items {
			setNode(&items[i], table.Nodes[id].Name)
		}
		list.Items = append(list.Items, items...)
	}
	slices.Sort(list.Unanswered)
	slices.SortFunc(list.Items, order)
	list.Items = list.Items[:min(len(list.Items), q.Count)]
	return list
}

func toArgs(words []string) [][]byte {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	return args
}

// permit returns an error for the API unless the user may send a command.
func permit(u *acl.User, words ...string) error {
	args := toArgs(words)
	cmd, _ := command.Resolve(args)
	if err := cmd.DryRun(u, args); err != nil {
		return forbidden(err)
	}
	return nil
}

func forbidden(denial error) error {
	return &api.Error{Status: http.StatusForbidden, Text: fmt.Sprintf("%v: use another user (the CLI takes it from SHARDKV_USER)", denial)}
}

func unavailable(text string) error {
	return &api.Error{Status: http.StatusServiceUnavailable, Text: text}
}
