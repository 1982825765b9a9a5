package machine

import (
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// Config returns the newest config applied. It must not be changed.
func (v *View) Config() shard.Config { return v.config }

// ConfigsIn returns the configs that an entry carries, if any.
func ConfigsIn(entry []byte) []shard.Config {
	r := wire.NewReader(entry)
	if r.Byte() != entryVersion || Kind(r.Byte()) != Configs {
		return nil
	}
	r.Varint()
	if d := new(Machine).decode(Configs, r); r.Close() == nil {
		return d.configs
	}
	return nil
}
