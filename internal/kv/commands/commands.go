// Package commands adds the commands on collections to the table of package kv, which
// cannot import them. Import it for that effect.
package commands

import (
	"shardkv/internal/kv"
	"shardkv/internal/kv/dict"
	"shardkv/internal/kv/generic"
	"shardkv/internal/kv/geo"
	"shardkv/internal/kv/hll"
	"shardkv/internal/kv/list"
	"shardkv/internal/kv/payload"
	"shardkv/internal/kv/stream"
	"shardkv/internal/kv/zset"
)

func init() {
	kv.Register(generic.Commands)
	kv.Register(dict.HashCommands)
	kv.Register(dict.ExpiryCommands)
	kv.Register(list.Commands)
	kv.Register(dict.SetCommands)
	kv.Register(zset.Commands)
	kv.Register(stream.Commands)
	kv.Register(stream.Probes)
	kv.Register(stream.FeedCommands)
	kv.Register(hll.Commands)
	kv.Register(geo.Commands)
	kv.Register(payload.Commands)

	kv.RegisterItems(kv.Hash, dict.Items)
	kv.RegisterItems(kv.List, list.Items)
	kv.RegisterItems(kv.Set, dict.Items)
	kv.RegisterItems(kv.ZSet, zset.Items)
	kv.RegisterItems(kv.Stream, stream.Items)

	kv.RegisterCheck(kv.Hash, dict.Check)
	kv.RegisterCheck(kv.List, list.Check)
	kv.RegisterCheck(kv.Set, dict.Check)
	kv.RegisterCheck(kv.ZSet, zset.Check)
	kv.RegisterCheck(kv.Stream, stream.Check)

	kv.RegisterUpkeep(kv.List, list.Upkeep)
	kv.RegisterUpkeep(kv.ZSet, zset.Upkeep)
}
