package cli

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"shardkv/node/config"
)

const (
	// resolveWithin outlasts the 30 s for which a cluster's DNS commonly caches
	// that a name does not exist.
	resolveWithin = time.Minute
	resolveEvery  = 500 * time.Millisecond
)

// isName says whether a host has to be looked up.
func isName(host string) bool {
	_, err := netip.ParseAddr(host)
	return host != "" && err != nil
}

// awaitNames waits until the names resolve by which a node joins its cluster:
// an orchestrator may publish a host's name only after starting its process.
// The other advertised addresses need to resolve only for those who dial them,
// and any other unknown name to listen on is a mistake that is reported at once.
func awaitNames(ctx context.Context, c config.Config, lookup func(context.Context, string) ([]string, error), log *slog.Logger) error {
	ctx, cancel := context.WithTimeout(ctx, resolveWithin)
	defer cancel()
	for _, a := range []struct{ key, addr string }{
		{"listen.peer", c.Listen.Peer}, {"listen.gossip", c.Listen.Gossip}, {"advertise.gossip", c.Advertise.Gossip},
	} {
		host, _, _ := net.SplitHostPort(a.addr)
		if !isName(host) {
			continue
		}
		_, first := lookup(ctx, host)
		if first != nil {
			log.Warn("waiting for this node's own name to resolve", "key", a.key, "name", host, "at_most", resolveWithin, "reason", first)
		}
		for err := first; err != nil; _, err = lookup(ctx, host) {
			select {
			case <-ctx.Done():
				return fmt.Errorf("%s: %q did not resolve within %v (%w): correct the name or its DNS record", a.key, host, resolveWithin, first)
			case <-time.After(resolveEvery):
			}
		}
	}
	return nil
}
