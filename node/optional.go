package node

import (
	"shardkv/node/api"
	"shardkv/node/ops/backups"
	"shardkv/node/ops/caches"
	"shardkv/node/ops/traffic"
	"shardkv/node/optional"
	"shardkv/node/redis/departure"
	"shardkv/node/redis/sentinel"
	"shardkv/node/router/walkscope"
)

// The HTTP and client ports find these abilities by type assertions, so a changed signature
// would otherwise turn one off unnoticed.
var (
	_ api.NodeChecker              = cluster{}
	_ api.NodeRemover              = cluster{}
	_ api.HostNamer                = cluster{}
	_ optional.ClientChecker       = cluster{}
	_ optional.VoterChecker        = cluster{}
	_ optional.Permitter           = cluster{}
	_ optional.Placer[api.Changed] = cluster{}

	_ optional.KeyRestorer                   = (*backups.Service)(nil)
	_ optional.SettingsRestorer              = (*backups.Service)(nil)
	_ optional.FunctionRestorer              = (*backups.Service)(nil)
	_ optional.Standby                       = (*backups.Service)(nil)
	_ optional.CacheResizer                  = (*caches.Service)(nil)
	_ optional.HourMonitor[api.TrafficPoint] = (*traffic.Service)(nil)
	_ optional.PollWatcher                   = (*sentinel.Service)(nil)

	_ departure.Backend       = backend{}
	_ walkscope.Leader        = backend{}
	_ optional.Keyspace       = conn{}
	_ optional.KeyMatcher     = conn{}
	_ optional.DatabaseLister = conn{}
	_ optional.Abandoner      = conn{}
)
