// Package commands adds the commands on collections to the table of package kv, which
// cannot import them. Import it for that effect.
package commands

import (
	"shardkv/internal/kv"
	"shardkv/internal/kv/dict"
	"shardkv/internal/kv/generic"
	"shardkv/internal/kv/list"
	"shardkv/internal/kv/stream"
	"shardkv/internal/kv/zset"
)

// Ops are logged, so these numbers stay, and rows are only ever appended.
func init() {
	kv.Register(50, generic.Commands)
	kv.Register(70, dict.HashCommands)
	kv.Register(100, list.Commands)
	kv.Register(130, dict.SetCommands)
	kv.Register(160, zset.Commands)
	kv.Register(210, stream.Commands)

	kv.RegisterItems(kv.Hash, dict.Items)
	kv.RegisterItems(kv.List, list.Items)
	kv.RegisterItems(kv.Set, dict.Items)
	kv.RegisterItems(kv.ZSet, zset.Items)
	kv.RegisterItems(kv.Stream, stream.Items)
}
