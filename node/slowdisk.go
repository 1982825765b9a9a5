package node

import (
	"context"
	"time"

	"shardkv/internal/consensus"
	"shardkv/internal/consensus/raftlog"
	"shardkv/node/local/slowdisk"
)

func (n *Node) openSlowDisk(context.Context) error {
	n.slowDisk = slowdisk.New(slowdisk.Config{
		Self: n.dir.Node(), Net: n.trans, Log: n.log,
		Voters: n.replicas.OtherVoters, HandOver: n.replicas.HandOver,
		Probe: func() error { return raftlog.Probe(n.dir.Path("probe")) },
	})
	n.wg.Go(func() { n.slowDisk.Run(n.ctx) })
	return n.metrics.Registry.Register(n.slowDisk.Gauge())
}

// timeAppends shows a replica's appends to n.slowDisk too.
func (n *Node) timeAppends(m *consensus.Metrics) {
	stored := m.Stored
	m.Stored = func(took time.Duration, entries, bytes int) {
		stored(took, entries, bytes)
		n.slowDisk.Observe(took, bytes)
	}
}
