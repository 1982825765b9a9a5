package group

import (
	"sync"

	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/store"
)

// maxDryRuns bounds the dry runs of a replica that wait for the disk at once.
const maxDryRuns = 16

// prefetchEntries has the disk read in parallel what the entries would read one by
// one. It ignores errors, which applying them meets again.
func (g *Group) prefetchEntries(entries []consensus.Entry) {
	var commands [][]byte
	for _, e := range entries {
		if e.Kind == consensus.Command {
			commands = append(commands, e.Data)
		}
	}
	rows := g.store.View()
	defer rows.Close()
	if runs := g.mach.Prefetch(rows, commands); len(runs) > 1 {
		g.dryRun(runs)
	}
}

func (g *Group) dryRun(runs []func(machine.Reader)) {
	var wg sync.WaitGroup
	for first := range min(len(runs), maxDryRuns) {
		wg.Go(func() {
			rows := g.store.View()
			defer rows.Close()
			for i := first; i < len(runs); i += maxDryRuns {
				runs[i](rows)
			}
		})
	}
	wg.Wait()
}

// prefetchReads starts the disk reads for the keys of one call.
func (g *Group) prefetchReads(rows *store.View, view *machine.View, reads []Read) {
	for _, r := range reads {
		for _, key := range r.Command.Keys() {
			view.Prefetch(rows, r.Command.DB, key)
		}
	}
	prefetchPages(rows, view, reads)
}

// prefetchPages starts the reads of the long strings that GET and MGET return. Each key costs it
// a lookup, so it gives up once most of those were in vain.
func prefetchPages(rows *store.View, view *machine.View, reads []Read) {
	lead := 0
	for _, r := range reads {
		if r.Command.Op != kv.OpGet && r.Command.Op != kv.OpMGet {
			continue
		}
		for _, key := range r.Command.Args {
			if view.PrefetchPage(rows, r.Command.DB, key) {
				lead++
			} else if lead == 0 {
				return
			} else {
				lead--
			}
		}
	}
}

// prefetchLoads does so for the keys that transactions load.
func (g *Group) prefetchLoads(rows *store.View, view *machine.View, queries []txn.Query) {
	for _, q := range queries {
		if q.Kind != txn.Load {
			continue
		}
		for _, op := range q.Ops {
			view.Prefetch(rows, op.Key.DB, []byte(op.Key.Name))
		}
	}
}
