package router

import (
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/lanes"
)

// spread executes a command over several shards: all of them beside each other, but
// an MGET in slices, so that one whose values are too many ends before all are here.
func (c *Conn) spread(cmd kv.Command, opt lanes.Options) kv.Reply {
	parts := cmd.Split(c.r.keys())
	cmds, shards, replies := make([]kv.Command, len(parts)), make([]shard.ID, len(parts)), make([]kv.Reply, len(parts))
	for i, p := range parts {
		cmds[i], shards[i] = p.Command, p.Shard
	}
	most := len(cmd.Args)
	if cmd.ValuePerKey() {
		most = mgetSlice
	}
	size, failed := 0, false
	for from, to := 0, 0; from < len(cmds) && !failed; from = to {
		for keys := 0; to < len(cmds) && (to == from || keys+len(cmds[to].Args) <= most); to++ {
			keys += len(cmds[to].Args)
		}
		c.round(ofPieces, cmds[from:to], shards[from:to], replies[from:to], lanes.Options{ReadOnly: opt.ReadOnly})
		for _, p := range replies[from:to] {
			size += p.Size()
			failed = failed || p.Kind == kv.Error
		}
		if size > MaxMerged {
			return kv.ErrorReply(textMerged)
		}
	}
	return kv.Merge(cmd, parts, replies)
}
