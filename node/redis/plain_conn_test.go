package redis

import (
	"context"
	"errors"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/redis/execute"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/walkscope"
)

// Conn is the name under which the fakes embed what they wrap.
type Conn = execute.Backend

var errNotFaked = errors.New("ERR the fake backend does not have the command")

// plainConn is what a fake Conn needs besides Do and Close. It refuses transactions and walks.
type plainConn struct{}

func (plainConn) Run(context.Context, coordinator.Request, bool) (kv.Reply, error) {
	return kv.Reply{}, errNotFaked
}

func (plainConn) RunWide(context.Context, coordinator.WideBatch, bool) ([]kv.Reply, error) {
	return nil, coordinator.ErrNotWide
}

func (plainConn) Forward(context.Context, []kv.Key, coordinator.Forward) ([]byte, error) {
	return nil, coordinator.ErrNotForwarded
}

func (plainConn) ForwardConfined(context.Context, []kv.Key, coordinator.Forward) ([]byte, error) {
	return nil, coordinator.ErrNotForwarded
}

func (plainConn) Watch(context.Context, []kv.Key, bool) ([]txn.Watch, error) { return nil, errNotFaked }

func (plainConn) JoinCrowd() bool                      { return false }
func (plainConn) AwaitCrowd(context.Context)           {}
func (plainConn) Abandon(func() []kv.Key, bool) func() { return func() {} }
func (plainConn) SpansGroups([]kv.Key) bool            { return false }
func (plainConn) Forwards([]kv.Key) bool               { return false }
func (plainConn) Refusal(kv.Command, bool) error       { return nil }
func (plainConn) PipelineErr() error                   { return nil }
func (plainConn) FailPipeline()                        {}
func (plainConn) EndPipeline()                         {}

func (plainConn) Databases(context.Context) (kv.DBSet, error) {
	return kv.FirstDatabases(kv.Databases), nil
}

func (plainConn) EachMatch(context.Context, walkscope.Shards, uint8, string, func([][]byte) bool) error {
	return errNotFaked
}
func (plainConn) SampleKeys(context.Context, walkscope.Shards, uint8) ([][]byte, error) {
	return nil, errNotFaked
}
func (plainConn) CountKeys(context.Context, walkscope.Shards, uint8) (int64, error) {
	return 0, errNotFaked
}
func (plainConn) Flush(context.Context, uint8, bool) error { return errNotFaked }
