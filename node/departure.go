package node

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/node/redis/departure"
)

const (
	// handOverTimeout leaves time to close the node within 10 s of SIGTERM.
	handOverTimeout = 5 * time.Second
	// switchTime lets clients follow Sentinel's events, or use an address that they have just been given.
	switchTime = 500 * time.Millisecond
	// pollTime replaces switchTime for Redisson, which ignores the events. It asks every second, and then opens a new pool.
	pollTime = 3 * time.Second
	// reloadTime lets cluster clients reload the slot map, which some do up to a second after -MOVED.
	reloadTime = 2 * time.Second
	// balancerTime lets a load balancer notice that the node is not ready, and take its plain clients away.
	balancerTime = 2 * time.Second
	// redirectTime is how long a node that leaves waits for cluster clients to send a command and follow -MOVED.
	redirectTime = 4 * time.Second
)

// Attach implements departure.Backend.
func (b backend) Attach(port departure.Port) *departure.Readers {
	b.n.port = port
	return b.n.mapReaders
}

// SendsAway implements departure.Backend.
func (b backend) SendsAway(client netip.Addr) bool {
	return b.n.closing.Load() || b.n.leaving.Load() || b.n.sentinel.JustSentAway(client)
}

func (n *Node) openMapReaders(context.Context) error {
	n.mapReaders = departure.NewReaders(n.trans, n.livePeers)
	return nil
}

// handOver moves the leaderships and the clients of a node that stops. The client port
// is open meanwhile, so that neither Sentinel nor the slot map names a closed one.
func (n *Node) handOver() {
	if n.drainEnds() {
		n.dismissClients()
		return
	}
	ctx, cancel := context.WithTimeout(n.ctx, handOverTimeout)
	defer cancel()
	var flush sync.WaitGroup
	defer flush.Wait()
	flush.Go(func() { n.mapReaders.Flush(ctx) })
	hadSentinelClients := n.sentinel.HandOver(ctx)
	if hadSentinelClients {
		// They switch before an election delays their commands, which they would abandon and repeat.
		n.awaitSwitch(ctx)
	}
	n.replicas.StepDown()
	hasClusterClients := n.port.HasClusterClients() && len(n.livePeers()) > 0
	if hasClusterClients && n.cfg.Client.Redirect {
		wake.Sleep(ctx, reloadTime)
	}
	if hadSentinelClients || hasClusterClients {
		n.port.Quiesce(ctx)
	}
}

// awaitSwitch gives Sentinel clients time to move to their new masters.
func (n *Node) awaitSwitch(ctx context.Context) {
	if n.sentinel.HasPollers() {
		wake.Sleep(ctx, pollTime)
	} else {
		wake.Sleep(ctx, switchTime)
	}
}

// drainEnds says whether a drain has removed this node or is about to. SIGTERM may
// follow `node drain --wait` before the node has heard of its removal.
func (n *Node) drainEnds() bool {
	layout := n.peers.Registry().Layout
	return n.drained() && (n.peers.Removed() || !layout.Paused && slices.Contains(layout.Draining, n.cfg.Name))
}

// dismissClients sends away the clients of a node that has left its groups for good.
// Cluster clients come last, since others at their address would take -MOVED for an error.
func (n *Node) dismissClients() {
	redirectAt := time.Now().Add(balancerTime)
	ctx, cancel := context.WithDeadline(n.ctx, redirectAt.Add(redirectTime))
	defer cancel()
	hadSentinelClients := n.sentinel.HandOver(ctx)
	n.mapReaders.Exchange(ctx)
	hadClusterClients := n.port.HasClusterClients()
	if hadSentinelClients {
		n.awaitSwitch(ctx)
		n.port.EvictSentinelClients(ctx)
	}
	if hadClusterClients {
		wake.Sleep(ctx, time.Until(redirectAt))
		n.port.RedirectClusterClients(ctx)
	}
}
