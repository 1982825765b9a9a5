package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/node/config"
	"shardkv/node/local/hostnet"
)

const (
	// resolveWithin outlasts the 30 s for which a cluster's DNS commonly caches
	// that a name does not exist.
	resolveWithin = time.Minute
	resolveEvery  = 500 * time.Millisecond

	addressesEvery = 2 * time.Second
)

var errNewAddress = errors.New("the node must advertise another address")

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

func hostAddresses() (ips []string) {
	for _, ip := range hostnet.OwnIPs() {
		if ip.IsGlobalUnicast() {
			ips = append(ips, ip.String())
		}
	}
	return ips
}

// awaitSeedNetwork returns errNewAddress once the host has gained the address that the file would now advertise,
// as when a VPN comes up after the node. Only an address that is new to the host counts, so that a
// lost route or name never sends the node back to its LAN. The seeds' names may take a while to follow.
func awaitSeedNetwork(ctx context.Context, file string, running config.Config, atStart []string, log *slog.Logger) error {
	firstSeen := map[string]time.Time{}
	for _, ip := range atStart {
		firstSeen[ip] = time.Time{}
	}
	isNew := func(ip string) bool { return time.Since(firstSeen[ip]) < resolveWithin }
	for wake.Sleep(ctx, addressesEvery) {
		ips := hostAddresses()
		for _, ip := range ips {
			if _, seen := firstSeen[ip]; !seen {
				firstSeen[ip] = time.Now()
			}
		}
		if !slices.ContainsFunc(ips, isNew) {
			continue
		}
		next, err := loadConfig(file, config.ThisHost())
		host, _, _ := net.SplitHostPort(next.Advertise.Peer)
		if err == nil && next.Advertise.Peer != running.Advertise.Peer && isNew(host) {
			log.Warn("restarting, since the network of the seeds has come up", "advertised", running.Advertise.Peer, "now", next.Advertise.Peer)
			return errNewAddress
		}
	}
	return ctx.Err()
}
