package membership

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
)

// Running returns the other nodes of a cluster that answer at present, by name. It finds them through
// the seeds and the last known peers. Unlike Open it joins nobody and writes no file.
func Running(ctx context.Context, c Config) (members []Member, err error) {
	l := &List{config: c, log: cmp.Or(c.Log, slog.New(slog.DiscardHandler)), resolved: map[string][]netip.AddrPort{}}
	conf, err := l.gossipConfig(ctx)
	if err != nil {
		return nil, fmt.Errorf("membership: %w", err)
	}
	l.library = *conf
	l.resolve(ctx)
	isFellow := func(r record) bool {
		return r.Node != c.Self.Node && (c.Self.Cluster == "" || r.Cluster == c.Self.Cluster)
	}
	found := l.peekAll(append(l.seedAddrs(), readPeers(c.PeersFile, l.log)...))
	var listed []netip.AddrPort
	for _, view := range found {
		for _, r := range view {
			if _, asked := found[r.addr]; !asked && isFellow(r) {
				listed = append(listed, r.addr)
			}
		}
	}
	maps.Copy(found, l.peekAll(listed))

	// A view may list a node that has been stopped or upgraded since, so only a node's own word counts.
	for addr, view := range found {
		for _, r := range view {
			if r.addr == addr && isFellow(r) {
				members = append(members, r.Member)
			}
		}
	}
	slices.SortFunc(members, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	return members, ctx.Err()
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
