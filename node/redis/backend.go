package redis

import (
	"context"
	"errors"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/optional"
	"shardkv/node/redis/execute"
	"shardkv/node/redis/introspect"
	"shardkv/node/router/coordinator"
)

// Backend executes what a node cannot answer by itself. Its methods may be
// called from any goroutine.
type Backend interface {
	// Conn returns the place where the commands of one client connection are
	// executed in order. It is called at the connection's first data command.
	Conn() Conn

	// Scan returns keys from cursor on and the cursor that continues, 0 at the
	// end. Keys of equal position are returned together, so there may be more
	// than opt.Count, and there may be none though next is not 0. An error's
	// text is sent to the client as an error reply ("TRYAGAIN …"); without a
	// leading code in capitals it is sent as "ERR …".
	Scan(ctx context.Context, cursor uint64, opt ScanOptions) (next uint64, keys [][]byte, err error)

	// DBSize counts the keys of database 0 in the whole cluster, exactly. Errors as Scan's.
	DBSize(ctx context.Context) (int64, error)

	// Topology says who leads what, as this node knows it now. The value is
	// shared and must not be changed by either side.
	Topology() Topology
}

// Conn executes the data commands of one client connection. It is used by one
// goroutine at a time.
type Conn interface {
	// Do executes a pipeline and returns one reply per command, in order.
	// Commands on one shard take effect in their order; one over several shards
	// waits for all earlier ones, and all later ones wait for it. cmds itself is
	// valid until Do returns; the bytes of its arguments are never written again
	// and may be kept. The replies are valid until the next Do. Do returns by
	// itself once it has made no progress for the client timeout; ctx ends when the
	// client hangs up, or the server is closed by force.
	Do(ctx context.Context, cmds []kv.Command, opt Options) []kv.Reply

	// Start is never called and may return false.
	//
	// Deprecated: every command goes through Do.
	Start(ctx context.Context, cmd kv.Command, opt Options, ready func()) bool

	// Finish is never called and may return false.
	//
	// Deprecated: every command goes through Do.
	Finish() (kv.Reply, bool)

	// Close is called once, when the last command has its reply.
	Close()
}

// The types of Backend and Config.
type (
	// Options says how a pipeline wants to be executed.
	Options = execute.Options
	// ScanOptions says what one step of SCAN should return.
	ScanOptions = execute.ScanOptions
	// Topology is a snapshot of the cluster for the CLUSTER commands.
	Topology = introspect.Topology
	// Peer is a node as its clients see it.
	Peer = introspect.Peer
	// SlotRange is a range of slots owned by one group.
	SlotRange = introspect.SlotRange
	// Info is what the node tells INFO about itself.
	Info = introspect.Info
	// DBStats is a line of INFO keyspace.
	DBStats = introspect.DBStats
	// Section is a part of the INFO reply.
	Section = introspect.Section
	// Field is one line of a Section.
	Field = introspect.Field
)

// completeConn is a Conn with the methods that its interface, which is released, cannot gain.
type completeConn struct {
	Conn
	coordinator.Session
	coordinator.WideSession
	coordinator.Forwarder
	optional.Keyspace
	optional.DatabaseLister
	optional.Abandoner
}

// EachMatch passes all keys if the Conn takes no pattern.
func (c completeConn) EachMatch(ctx context.Context, db uint8, pattern string, fn func([][]byte) bool) error {
	if matcher, ok := c.Conn.(optional.KeyMatcher); ok {
		return matcher.EachMatch(ctx, db, pattern, fn)
	}
	return c.EachKey(ctx, db, fn)
}

// complete adapts a Conn once. What it cannot do is refused.
func complete(c Conn) execute.Backend {
	return completeConn{
		c, orUnsupported[coordinator.Session](c), orUnsupported[coordinator.WideSession](c), orUnsupported[coordinator.Forwarder](c),
		orUnsupported[optional.Keyspace](c), orUnsupported[optional.DatabaseLister](c), orUnsupported[optional.Abandoner](c),
	}
}

func orUnsupported[Part any](c Conn) Part {
	if part, ok := c.(Part); ok {
		return part
	}
	return any(unsupported{}).(Part)
}

var errUnsupported = errors.New("ERR the backend of this server does not support the command")

type unsupported struct{}

func (unsupported) Run(context.Context, coordinator.Request, bool) (kv.Reply, error) {
	return kv.Reply{}, errUnsupported
}

func (unsupported) RunWide(context.Context, coordinator.WideBatch, bool) ([]kv.Reply, error) {
	return nil, coordinator.ErrNotWide
}

func (unsupported) Abandon(func() []kv.Key, bool) func() { return func() {} }

func (unsupported) SpansGroups([]kv.Key) bool { return false }

func (unsupported) Forwards([]kv.Key) bool { return false }

func (unsupported) Forward(context.Context, []kv.Key, coordinator.Forward) ([]byte, error) {
	return nil, coordinator.ErrNotForwarded
}

func (unsupported) ForwardConfined(context.Context, []kv.Key, coordinator.Forward) ([]byte, error) {
	return nil, coordinator.ErrNotForwarded
}

func (unsupported) Watch(context.Context, []kv.Key, bool) ([]txn.Watch, error) {
	return nil, errUnsupported
}
func (unsupported) PipelineErr() error { return nil }
func (unsupported) FailPipeline()      {}
func (unsupported) EndPipeline()       {}

func (unsupported) Databases(context.Context) (kv.DBSet, error) {
	return kv.FirstDatabases(kv.Databases), nil
}

func (unsupported) EachKey(context.Context, uint8, func([][]byte) bool) error { return errUnsupported }
func (unsupported) SampleKeys(context.Context, uint8) ([][]byte, error)       { return nil, errUnsupported }
func (unsupported) CountKeys(context.Context, uint8) (int64, error)           { return 0, errUnsupported }
func (unsupported) Flush(context.Context, uint8, bool) error                  { return errUnsupported }
