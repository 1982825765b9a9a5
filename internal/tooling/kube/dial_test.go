//go:build kube && linux

package kube

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

const nameServer = "10.77.0.1:53"

// dial connects to an address of the cluster's network, such as "shardkv:7379". It looks up
// names as a pod in the namespace default does.
func (e *environment) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if net.ParseIP(host) == nil {
		host, err = e.lookUp(ctx, host)
		if err != nil {
			return nil, err
		}
	}
	return e.dialIn(ctx, "ns/net", network, net.JoinHostPort(host, port))
}

// dialDocker connects to an IP address as a program on Docker's machine does.
func (e *environment) dialDocker(ctx context.Context, network, address string) (net.Conn, error) {
	return e.dialIn(ctx, "root/run/netns/machine-0", network, address)
}

func (e *environment) lookUp(ctx context.Context, host string) (string, error) {
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return e.dialIn(ctx, "ns/net", network, nameServer)
	}}
	var failures error
	// The final dots turn off the host's own search domains.
	for _, domain := range []string{".default.svc.cluster.local.", ".svc.cluster.local.", ".cluster.local.", "."} {
		ips, err := resolver.LookupIP(ctx, "ip4", host+domain)
		if err == nil {
			return ips[0].String(), nil
		}
		failures = errors.Join(failures, err)
	}
	return "", failures
}

// dialIn connects to an IP address from a network namespace, whose file is given relative to the site's folder in /proc.
func (e *environment) dialIn(ctx context.Context, namespace, network, address string) (net.Conn, error) {
	pid, err := os.ReadFile(filepath.Join(e.dir, "site.pid"))
	if err != nil {
		return nil, err
	}
	inside, err := os.Open(filepath.Join("/proc", strings.TrimSpace(string(pid)), namespace))
	if err != nil {
		return nil, err
	}
	defer inside.Close()

	// A socket stays in the namespace of the thread that made it. For one IP address, the dialer uses this thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	outside, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	defer outside.Close()
	if err := unix.Setns(int(inside.Fd()), unix.CLONE_NEWNET); err != nil {
		return nil, err
	}
	defer func() {
		if err := unix.Setns(int(outside.Fd()), unix.CLONE_NEWNET); err != nil {
			panic(err) // Other goroutines would run in the wrong network.
		}
	}()
	return new(net.Dialer).DialContext(ctx, network, address)
}
