// Package hostnet finds out how this host is connected to others.
package hostnet

import (
	"context"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"sync"
	"time"
)

const lookupTimeout = 2 * time.Second

// guestBridge matches the bridges that Docker, Podman, CNI, libvirt, LXC and Incus make for their guests.
var guestBridge = regexp.MustCompile(`^((docker|podman|cni|cni-podman|virbr|lx[cd]br|incusbr)\d+|docker_gwbridge|br-[0-9a-f]{12})$`)

// Bridges returns the addresses that this host has only for its own containers and virtual machines.
func Bridges() (addrs []netip.Addr) {
	links, _ := net.Interfaces() // Without the list, no address counts as a bridge's.
	for _, link := range links {
		if guestBridge.MatchString(link.Name) {
			own, _ := link.Addrs()
			addrs = append(addrs, ipsOf(own)...)
		}
	}
	return addrs
}

func ipsOf(addrs []net.Addr) (ips []netip.Addr) {
	for _, a := range addrs {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			ips = append(ips, prefix.Addr().Unmap())
		}
	}
	return ips
}

// OwnIPs returns the addresses of this host's interfaces, or none if they cannot be listed.
func OwnIPs() []netip.Addr {
	addrs, _ := net.InterfaceAddrs()
	return ipsOf(addrs)
}

// Sources returns the addresses from which this host reaches the seeds, which are host:port.
// A seed that is an address of this host comes first.
func Sources(seeds []string) (sources []netip.Addr) {
	own := OwnIPs()
	for _, seed := range slices.Concat(resolve(seeds)...) {
		if slices.Contains(own, seed) {
			sources = slices.Insert(sources, 0, seed)
			continue
		}
		// Connecting a UDP socket chooses a route and sends nothing, so any port will do.
		conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(seed, 1)))
		if err == nil {
			sources = append(sources, conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap())
			conn.Close()
		}
	}
	return sources
}

// OwnSeeds returns the hosts of those seeds that resolve to this host, or to one of its aliases, as behind NAT.
func OwnSeeds(seeds, aliases []string) (hosts []string) {
	own := OwnIPs()
	isOwn := func(ip netip.Addr) bool {
		return ip.IsLoopback() || slices.Contains(own, ip) || slices.Contains(aliases, ip.String())
	}
	for i, ips := range resolve(seeds) {
		if slices.ContainsFunc(ips, isOwn) {
			hosts = append(hosts, HostOf(seeds[i]))
		}
	}
	return hosts
}

// HostOf returns the host of host:port.
func HostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// resolve returns the IP addresses of each seed. A seed that does not resolve in time has none.
func resolve(seeds []string) [][]netip.Addr {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	all := make([][]netip.Addr, len(seeds))
	var lookups sync.WaitGroup
	for i, seed := range seeds {
		lookups.Go(func() {
			ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", HostOf(seed))
			for _, ip := range ips {
				all[i] = append(all[i], ip.Unmap())
			}
		})
	}
	lookups.Wait()
	return all
}
