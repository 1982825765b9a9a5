package group

import (
	"context"
	"slices"

	"shardkv/group/machine"
	"shardkv/group/precheck"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// Disk is what a node says of the file system that holds its replicas.
type Disk struct {
	Free  int64 // bytes that may still be used
	Short bool  // so few that no data should be added
	Full  bool  // so few that replicas cannot apply anything
	Hangs bool  // a write has waited for seconds and not returned
}

// Shortage says in words why this replica, as leader, refuses commands that add
// data; "" if it does not.
//
// One voter that is short of space is reason enough. When its disk is full it applies
// nothing more, and still counts for the majority, since it holds the entries in its
// log. So nobody would notice until another voter fails. Then the group would stop, and
// what the full one has yet to apply might not fit its disk.
func (g *Group) Shortage() string {
	text, _ := g.disks.Shortage()
	return text
}

// HandOver gives leadership to a voter that may have it and can apply; if there is
// none, it stays.
func (g *Group) HandOver(ctx context.Context, may func(server string) bool) error {
	heirs := slices.DeleteFunc(g.voters.Able(g.ctx), func(server string) bool { return !may(server) })
	if len(heirs) == 0 {
		return nil
	}
	return g.replica.Transfer(ctx, heirs...)
}

// DiskHangs has the replica look at once whether its disk hangs, as Config.Disk
// tells: a write of another replica has waited for seconds already.
func (g *Group) DiskHangs() { g.disks.Alarm.Wake() }

// executeShort is Execute while space is short.
func (g *Group) executeShort(ctx context.Context, batches []machine.Batch, why string, all bool) ([]machine.BatchReply, error) {
	if rows, p, err := g.view(); err == nil { // A replica without a view executes nothing.
		precheck.TrimRecords(p.View, rows, batches)
		rows.Close()
	}
	replies, refused, err := precheck.Refuse(g.published.Load().View, batches, why, all, g.isRepeated, func(pass []machine.Batch) ([]machine.BatchReply, error) {
		return g.execute(ctx, pass)
	})
	if err == nil && g.cfg.Refused != nil {
		g.cfg.Refused(refused)
	}
	return replies, err
}

// isRepeated says whether a command's idempotency record has its reply. The log decides in the end.
func (g *Group) isRepeated(c kv.Command) bool {
	rows, p, err := g.view()
	if err != nil {
		return false
	}
	defer rows.Close()
	s := p.View.Config().Map().Of(c.Once.Key)
	_, repeated := kv.Env{Now: p.View.Clock()}.Replay(p.View.Keyspace(rows, s), c.Once)
	return repeated
}

// rowOverhead is about what a key's row holds besides the key and its value.
const rowOverhead = 32

// DataBytes implements consensus.Sized. It goes by the leader's counts, since the store's files
// are compressed and keep deleted rows for a while.
func (a applier) DataBytes() (bytes int64, known bool) {
	view := a.g.published.Load().View
	for s := range shard.ID(view.Shards()) {
		n := a.g.counts.Of(s)
		if !n.Counted() && view.Shard(s).Status != migrate.Absent {
			return 0, false
		}
		bytes += n.Bytes + n.Keys*rowOverhead
	}
	return bytes, true
}
