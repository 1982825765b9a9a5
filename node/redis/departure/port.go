// Package departure lets clients move to other nodes before theirs stops or leaves for good.
//
// Some cluster clients reload the slot map only after -MOVED, so a node that leaves must send one.
// A plain client would take that for an error. The nodes therefore remember who has read the map.
package departure

import (
	"context"
	"net/netip"
)

// Port is what a departing node asks of its client port.
type Port interface {
	// HasClusterClients says whether a reader of the slot map is connected.
	HasClusterClients() bool
	// EvictSentinelClients closes the connections that may be those of Sentinel clients,
	// because most of them ask for the master only when they connect.
	EvictSentinelClients(ctx context.Context)
	// RedirectClusterClients has readers of the slot map answered with -MOVED, and waits until they have gone.
	RedirectClusterClients(ctx context.Context)
	// CloseSubscribers closes the connections that PUBSUB counts, for a node that has lost touch with the cluster.
	CloseSubscribers()
	// Quiesce stops accepting connections, and closes each open one when its client pauses.
	Quiesce(ctx context.Context)
}

// Backend is an optional part of a client port's backend.
type Backend interface {
	// Attach receives the port as it opens, and returns where it is to record readers of the slot map.
	Attach(Port) *Readers
	// SendsAway says whether the clients at an address are just being told to use another node.
	SendsAway(client netip.Addr) bool
}
