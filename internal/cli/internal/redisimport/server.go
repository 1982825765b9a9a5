package redisimport

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
)

const defaultTimeout = 30 * time.Second

// The library logs to standard error what it also returns as errors.
var silenceLibrary = sync.OnceFunc(logging.Disable)

// server is the source or the destination.
type server struct {
	Endpoint
	role string
	info map[string]string
}

// inspect reads the server's INFO.
func inspect(ctx context.Context, role string, e Endpoint) (*server, error) {
	silenceLibrary()
	s := &server{Endpoint: e, role: role}
	c := s.open(0)
	defer c.Close()
	text, err := c.do(ctx, "info").Text()
	s.info = splitFields(text, "\r\n", ":")
	return s, err
}

func splitFields(text, between, within string) map[string]string {
	fields := map[string]string{}
	for field := range strings.SplitSeq(text, between) {
		name, value, _ := strings.Cut(field, within)
		fields[name] = value
	}
	return fields
}

func (s *server) majorVersion() int {
	major, _, _ := strings.Cut(s.info["redis_version"], ".")
	n, _ := strconv.Atoi(major)
	return n
}

// client is a pool of RESP2 connections to one database of a server.
type client struct {
	redis.UniversalClient
	server *server
}

func (s *server) open(db int) client {
	o := &redis.UniversalOptions{
		Addrs: []string{s.Addr}, Username: s.User, Password: s.Password, TLSConfig: s.TLS,
		Protocol: 2, DisableIdentity: true, MaxRetries: -1, PoolSize: parallelKeys,
		ReadTimeout: cmp.Or(s.Timeout, defaultTimeout),
	}
	if s.info["redis_mode"] != "cluster" {
		o.DB = db
		return client{redis.NewClient(o.Simple()), s}
	}
	if db != 0 {
		o.OnConnect = func(ctx context.Context, c *redis.Conn) error { return c.Select(ctx, db).Err() }
	}
	return client{redis.NewClusterClient(o.Cluster()), s}
}

// primaries returns the nodes that hold the keys. They are closed with c.
func (c client) primaries(ctx context.Context) ([]client, error) {
	cluster, ok := c.UniversalClient.(*redis.ClusterClient)
	if !ok {
		return []client{c}, nil
	}
	var mu sync.Mutex
	var nodes []client
	err := cluster.ForEachMaster(ctx, func(_ context.Context, node *redis.Client) error {
		mu.Lock()
		defer mu.Unlock()
		nodes = append(nodes, client{node, c.server})
		return nil
	})
	return nodes, c.server.wrap(err)
}

// command is a name in lower case and its arguments.
type command []any

func (c client) do(ctx context.Context, args ...any) *redis.Cmd {
	return c.pipeline(ctx, []command{args})[0]
}

// pipeline returns a reply or an error for each command.
func (c client) pipeline(ctx context.Context, commands []command) []*redis.Cmd {
	pipe := c.Pipeline()
	replies := make([]*redis.Cmd, len(commands))
	for i, args := range commands {
		replies[i] = pipe.Do(ctx, args...)
		if args[0] == "xinfo" || args[0] == "xgroup" || args[0] == "memory" {
			replies[i].SetFirstKeyPos(2)
		}
	}
	_, err := pipe.Exec(ctx)
	for _, r := range replies {
		if r.Err() == nil && r.Val() == nil { // a refused handshake leaves the commands untouched
			r.SetErr(cmp.Or(err, errors.New("no reply")))
		}
		r.SetErr(c.server.wrap(r.Err()))
	}
	return replies
}

// pairs reads a reply of alternating names and values.
func pairs(reply any) map[string]any {
	list, _ := reply.([]any)
	fields := map[string]any{}
	for i := 0; i+1 < len(list); i += 2 {
		name, _ := list[i].(string)
		fields[name] = list[i+1]
	}
	return fields
}
