// Package optional declares the methods that were added after their interfaces were released. A released
// interface cannot grow, so its user finds them by a type assertion, and silently does without them if that
// fails. Package node therefore asserts that the real types have each of them.
//
// A type parameter stands for a type of package api, which imports this one.
package optional

import (
	"context"
	"io"
	"net/netip"

	"shardkv/internal/adminapi"
	"shardkv/internal/backup"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/node/access/acl"
)

// ClientChecker is an api.Cluster that answers /readyz?scope=client. For any other, Ready does.
type ClientChecker interface {
	// ClientReady returns nil unless clients would do better at another node.
	ClientReady() error
}

// VoterChecker is an api.Cluster that answers /readyz?scope=voter. For any other, Ready does.
type VoterChecker interface {
	// VoterReady returns nil if the node serves clients and no Raft group misses its vote.
	VoterReady() error
}

// Placer is an api.Cluster whose operator can steer the placement.
type Placer[Changed any] interface {
	// CancelMoves returns the config that it made, 0 if nothing moved, and the moves that will not happen.
	CancelMoves(ctx context.Context) (Changed, error)
	Drain(ctx context.Context, r adminapi.DrainRequest) (adminapi.Drain, error)
	Rebalance(ctx context.Context, paused bool) error
}

// Permitter is an api.Cluster that grants permits to stop.
type Permitter interface {
	OKToStop(ctx context.Context, name string) (adminapi.Stop, error)
}

// KeyRestorer is an api.Backups that also answers backup.PathKeys. It reads the body itself,
// once it has the memory for it.
type KeyRestorer interface {
	RestoreKeys(ctx context.Context, body io.Reader, size int64) (backup.KeysAnswer, error)
}

// SettingsRestorer is an api.Backups that also answers backup.PathSettings.
type SettingsRestorer interface {
	RestoreSettings(context.Context, *acl.User, backup.SettingsRequest) (backup.SettingsAnswer, error)
}

// FunctionRestorer is an api.Backups that can restore libraries alone.
type FunctionRestorer interface {
	RestoreFunctions(context.Context, backup.FunctionsRequest) (backup.FunctionsAnswer, error)
}

// Standby is an api.Backups that also answers backup.PathRole and backup.PathApply.
type Standby interface {
	Role(context.Context, backup.RoleRequest) (backup.Site, error)
	Apply(ctx context.Context, body []byte) (struct{}, error)
}

// CacheResizer is an api.Options.Caches that can change the size of a cache alone.
type CacheResizer interface {
	Resize(ctx context.Context, db uint8, size int64) (now settings.Cache, warnings []string, err error)
}

// HourMonitor is an api.Monitor that also keeps the last hour.
type HourMonitor[TrafficPoint any] interface {
	Hour(ctx context.Context) []TrafficPoint
}

// PollWatcher is a redis.Config.Sentinel that is told which clients ask for the master.
type PollWatcher interface {
	Polled(client netip.Addr, repeated bool)
}

// Keyspace is a redis.Conn that works on whole databases.
type Keyspace interface {
	EachKey(ctx context.Context, db uint8, fn func(keys [][]byte) bool) error
	SampleKeys(ctx context.Context, db uint8) ([][]byte, error)
	CountKeys(ctx context.Context, db uint8) (int64, error)
	Flush(ctx context.Context, db uint8, all bool) error
}

// KeyMatcher is Keyspace.EachKey, but may leave out keys that do not match a pattern; "" = all.
type KeyMatcher interface {
	EachMatch(ctx context.Context, db uint8, pattern string, fn func(keys [][]byte) bool) error
}

// DatabaseLister is a redis.Conn that names the databases that may have keys.
type DatabaseLister interface {
	Databases(ctx context.Context) (kv.DBSet, error)
}

// Abandoner is a redis.Conn that keeps the write of a client that has left from landing behind later writes.
type Abandoner interface {
	Abandon(keys func() []kv.Key, flush bool) (ended func())
}
