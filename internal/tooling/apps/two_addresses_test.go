//go:build apps

package apps

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// startNAT returns an address whose connections reach a target from the address that source returns.
func startNAT(t *testing.T, target string, source func() net.IP) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	relay := func(to, from net.Conn) {
		defer to.Close()
		_, _ = io.Copy(to, from) // Either side may hang up.
	}
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: source()}}).Dial("tcp", target)
			if err != nil {
				near.Close()
				continue
			}
			go relay(near, far)
			go relay(far, near)
		}
	}()
	return listener.Addr().String()
}

// addressWithOtherMaster returns a loopback address whose master is not that of 127.0.0.1.
func addressWithOtherMaster(t *testing.T, sentinel string) net.IP {
	masterOf := func(last byte) string {
		client := &harness.Client{Addr: sentinel, Source: net.IPv4(127, 0, 0, last)}
		defer client.Close()
		reply, _, err := client.Retry(bound, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
		must(t, err)
		return fmt.Sprint(reply)
	}
	for last := byte(2); last < 20; last++ {
		if masterOf(last) != masterOf(1) {
			return net.IPv4(127, 0, 0, last)
		}
	}
	t.Fatal("all addresses have the same master")
	return nil
}

func TestRedissonUnderTwoAddresses(t *testing.T) {
	c := newCluster(t)
	for _, n := range c.Nodes {
		must(t, n.AddSentinelPort())
	}
	first, hidden := c.Nodes[0], c.Nodes[2]
	alias := sync.OnceValue(func() net.IP { return addressWithOtherMaster(t, first.Sentinel) })
	hidden.Env = append(hidden.Env, "SHARDKV_ADVERTISE_SENTINEL="+startNAT(t, hidden.Sentinel, alias))
	must(t, c.Start())
	awaitHealthy(t, c)
	warning := fmt.Sprintf("a from 127.0.0.1 and c from %s, and so keeps changing its master: set client.sentinel_spread", alias())
	awaitWarning := func(present bool) {
		must(t, harness.Await(bound, func(ctx context.Context) error {
			<-time.After(time.Second)
			status, err := first.Status(ctx)
			if err == nil && slices.ContainsFunc(status.Warnings, func(w string) bool { return strings.Contains(w, warning) }) != present {
				return fmt.Errorf("warnings: %q", status.Warnings)
			}
			return err
		}))
	}
	t.Setenv("SENTINELS", first.Sentinel)
	f := fleet{"Redisson": deployOne(t, frameworks["Redisson"])}
	awaitWarning(true)

	first.Extra = "[client]\nsentinel_spread = false\n"
	must(t, first.Reload())
	awaitWarning(false)
	awaitNewJobs(t, "with one master", f)
}
