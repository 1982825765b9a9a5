package rediscopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
)

const (
	defaultTimeout = 30 * time.Second
	bufferBytes    = 16 << 10 // small, as each database has pools of its own
	scanCount      = 1000
)

// The library logs to standard error what it also returns as errors.
var silenceLibrary = sync.OnceFunc(logging.Disable)

// server is the source or the destination.
type server struct {
	Endpoint
	role      string
	info      fields
	clock     clock
	databases int               // of a Kvrocks, whose INFO and SELECT do not tell; else 0
	hostnames map[string]string // of a cluster's nodes, by address
	runIDs    sync.Map          // of the processes that were reached, by address

	noFieldTimes    atomic.Bool // see lacksFieldTimes
	hidesFieldTimes atomic.Bool // it refuses those commands, so its fields may expire all the same
	metFieldTimes   atomic.Bool // a check has found or expected a field with a TTL there
}

// inspect reads the server's INFO.
func inspect(ctx context.Context, role string, e Endpoint) (*server, error) {
	silenceLibrary()
	s := &server{Endpoint: e, role: role}
	c := s.openNode(e.Addr, 0, noLimit)
	defer c.Close()
	asked := time.Now()
	text, err := c.do(ctx, "info").Text()
	if hasCode(err, "NOPERM") || hasCode(err, "ERR unknown command") && strings.Contains(strings.ToLower(err.Error()), "info") {
		return nil, fmt.Errorf("%w; %w", err, errNoInfo)
	}
	s.info = splitFields(text, "\r\n", ":")
	s.clock = readClock(s.info, asked)
	if s.info["kvrocks_version"] != "" {
		s.databases = s.kvrocksDatabases(ctx)
	}
	if s.isCluster() && e.TLS != nil {
		err = s.readHostnames(ctx, c)
	}
	return s, err
}

// fields are the names and values of INFO, or of one of its lines.
type fields map[string]string

func splitFields(text, between, within string) fields {
	f := fields{}
	for field := range strings.SplitSeq(text, between) {
		name, value, _ := strings.Cut(field, within)
		f[name] = value
	}
	return f
}

// int returns 0 for a field that is missing.
func (f fields) int(name string) int64 {
	n, _ := strconv.ParseInt(f[name], 10, 64)
	return n
}

// mode reads Redis's field, or Valkey's.
func (s *server) mode() string { return cmp.Or(s.info["redis_mode"], s.info["server_mode"]) }

func (s *server) isCluster() bool {
	return s.mode() == "cluster" || s.mode() == "" && s.info["cluster_enabled"] == "1"
}

func (s *server) isShardkv() bool { return s.info["shardkv_version"] != "" }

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

// closeAll skips the clients that were never opened.
func closeAll(clients ...client) {
	for _, c := range clients {
		if c.server != nil {
			c.Close()
		}
	}
}

// options makes connections fail on replies of more than limit bytes.
func (s *server) options(addr string, limit int) *redis.UniversalOptions {
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := s.dial(ctx, network, addr)
		if err == nil && limit != noLimit {
			conn = &limitedConn{Conn: conn, limit: limit}
		}
		return conn, err
	}
	return &redis.UniversalOptions{
		Addrs: []string{addr}, Username: s.User, Password: s.Password, ClientName: s.clientName, Dialer: dial,
		Protocol: 2, DisableIdentity: true, MaxRetries: -1, PoolSize: parallelKeys + writers,
		ReadTimeout: cmp.Or(s.Timeout, defaultTimeout),
	}
}

func (s *server) newPool(o *redis.Options, db int) *redis.Client {
	o.DB, o.PipelinePoolSize, o.ReadBufferSize, o.WriteBufferSize = db, -1, bufferBytes, bufferBytes
	o.OnConnect = func(ctx context.Context, conn *redis.Conn) error { return s.requireSameProcess(ctx, conn, o.Addr) }
	return redis.NewClient(o)
}

// open returns a client that sends each command to the node that has its key.
func (s *server) open(db, limit int) client {
	if !s.isCluster() {
		return s.openNode(s.Addr, db, limit)
	}
	o := s.options(s.Addr, limit).Cluster()
	o.NewClient = func(o *redis.Options) *redis.Client {
		node := s.newPool(o, db)
		node.AddHook(skipClusterShards{})
		return node
	}
	return client{redis.NewClusterClient(o), s}
}

// skipClusterShards makes go-redis find a cluster's nodes with CLUSTER SLOTS, for which it has no option.
// With CLUSTER SHARDS it would visit dead primaries without slots, and would take the plain ports
// because our dialer does the TLS.
type skipClusterShards struct{}

func (skipClusterShards) DialHook(next redis.DialHook) redis.DialHook { return next }

func (skipClusterShards) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (skipClusterShards) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if cmd.FullName() != "cluster shards" {
			return next(ctx, cmd)
		}
		// If CLUSTER SLOTS fails too, go-redis reports only the error from here.
		if err := next(ctx, redis.NewClusterSlotsCmd(ctx, "cluster", "slots")); err != nil {
			return err
		}
		return errors.ErrUnsupported
	}
}

func (s *server) openNode(addr string, db, limit int) client {
	return client{s.newPool(s.options(addr, limit).Simple(), db), s}
}

// primaries returns the nodes that hold the keys, by address. They are closed with c.
func (c client) primaries(ctx context.Context) (map[string]client, error) {
	cluster, ok := c.UniversalClient.(*redis.ClusterClient)
	if !ok {
		return map[string]client{c.server.Addr: c}, nil
	}
	var mu sync.Mutex
	nodes := map[string]client{}
	err := cluster.ForEachMaster(ctx, func(_ context.Context, node *redis.Client) error {
		mu.Lock()
		defer mu.Unlock()
		nodes[node.Options().Addr] = client{node, c.server}
		return nil
	})
	return nodes, c.server.wrap(err)
}

// scan calls fn with each page of the keys of one node. No page is empty or has duplicates.
func (c client) scan(ctx context.Context, kind string, fn func(names []string) error) error {
	for cursor := uint64(0); ; {
		var names []string
		var next uint64
		err := retry(ctx, func() (err error) {
			names, next, err = c.scanPage(ctx, cursor, kind)
			return c.server.wrap(err)
		})
		if err != nil {
			return err
		}
		slices.Sort(names)
		if len(names) > 0 {
			err = fn(slices.Compact(names))
		}
		if err != nil || next == 0 {
			return err
		}
		cursor = next
	}
}

// scanPage has shardkv cover all shards, whatever its client.strict_cluster says.
func (c client) scanPage(ctx context.Context, cursor uint64, kind string) (names []string, next uint64, err error) {
	args := command{"scan", cursor, "count", scanCount}
	if kind != "" {
		args = append(args, "type", kind)
	}
	if c.server.info["shardkv_scan_scope"] != "" {
		args = append(args, "scope", "cluster")
	}
	page := redis.NewScanCmd(ctx, c.Process, args...)
	err = c.Process(ctx, page)
	names, next = page.Val()
	return names, next, err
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
		if r.Err() == nil && r.Val() == nil { // a command without a reply must not count as done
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
