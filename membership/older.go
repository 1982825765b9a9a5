package membership

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"

	"shardkv/internal/version"
)

// Older returns the names of the running nodes of a cluster that do not support a version. It finds
// them through the seeds and the last known peers. Unlike Open it joins nobody and writes no file.
func Older(ctx context.Context, c Config, v version.Cluster) (names []string, err error) {
	l := &List{config: c, log: cmp.Or(c.Log, slog.New(slog.DiscardHandler)), resolved: map[string][]netip.AddrPort{}}
	conf, err := l.gossipConfig(ctx)
	if err != nil {
		return nil, fmt.Errorf("membership: %w", err)
	}
	l.library = *conf
	l.resolve(ctx)
	older := func(r record) bool {
		ours := c.Self.Cluster == "" || r.Cluster == c.Self.Cluster
		return ours && r.Node != c.Self.Node && r.Supports < v
	}
	var listed []netip.AddrPort
	for _, view := range l.peekAll(append(l.seedAddrs(), readPeers(c.PeersFile, l.log)...)) {
		for _, r := range view {
			if older(r) {
				listed = append(listed, r.addr)
			}
		}
	}
	// A view may list a node that has been stopped or upgraded since, so only a node's own word counts.
	for addr, view := range l.peekAll(listed) {
		for _, r := range view {
			if r.addr == addr && older(r) {
				names = append(names, r.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), ctx.Err()
}

// peekAll asks all addresses at once, so that dead ones cost one timeout together.
func (l *List) peekAll(addrs []netip.AddrPort) views {
	slices.SortFunc(addrs, netip.AddrPort.Compare)
	found := views{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, addr := range slices.Compact(addrs) {
		wg.Go(func() {
			view := l.peek(addr)
			mu.Lock()
			defer mu.Unlock()
			found[addr] = view
		})
	}
	wg.Wait()
	return found
}
