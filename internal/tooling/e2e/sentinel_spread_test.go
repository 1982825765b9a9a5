//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

const clientHosts = 60

// fromHost returns the options for a connection to addr from a loopback address of its own.
func fromHost(host int, addr string) *redis.Options {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(host+2))}}
	return &redis.Options{Addr: addr, Dialer: dialer.DialContext, MaxRetries: -1, DialerRetries: 1}
}

// awaitMasters waits until the nodes name the same master to each client host and accept
// allows them, and returns their addresses.
func awaitMasters(t *testing.T, nodes []*harness.Node, accept func(masters []string) bool) (masters []string) {
	t.Helper()
	must(t, harness.Await(restBound, func(ctx context.Context) error {
		masters = nil
		for host := range clientHosts {
			var named []string
			for _, n := range nodes {
				sentinel := redis.NewSentinelClient(fromHost(host, n.Client))
				addr, err := sentinel.GetMasterAddrByName(ctx, "mymaster").Result()
				sentinel.Close()
				if err != nil {
					return err
				}
				named = append(named, net.JoinHostPort(addr[0], addr[1]))
			}
			if len(slices.Compact(named)) > 1 {
				return fmt.Errorf("the nodes name %v to host %d", named, host)
			}
			masters = append(masters, named[0])
		}
		if !accept(masters) {
			return fmt.Errorf("the nodes name %v", tally(masters))
		}
		return nil
	}))
	return masters
}

func tally(masters []string) map[string]int {
	counts := map[string]int{}
	for _, addr := range masters {
		counts[addr]++
	}
	return counts
}

func spreadOver(nodes int) func([]string) bool {
	return func(masters []string) bool { return len(tally(masters)) == nodes }
}

// With three groups each node is the master of some client hosts, and its death concerns only those.
func TestSentinelClientsAreSpread(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, harness.Three(1, 2, 3)...)
	must(t, c.Start())
	must(t, c.AwaitServing(6*formBound))
	before := awaitMasters(t, c.Nodes, spreadOver(3))
	t.Logf("the masters are %v", tally(before))
	for addr, n := range tally(before) {
		if n > 36 {
			t.Errorf("%s is the master of %d of %d hosts", addr, n, clientHosts)
		}
	}

	dead, survivors := c.Nodes[1], []*harness.Node{c.Nodes[0], c.Nodes[2]}
	var conns []*redis.Client
	var switches []*redis.PubSub
	for host, master := range before {
		conn := redis.NewClient(fromHost(host, master))
		defer conn.Close()
		role, err := conn.Do(t.Context(), "ROLE").Slice()
		if err != nil || role[0] != "master" || !strings.Contains(conn.Info(t.Context(), "replication").Val(), "role:master") {
			t.Fatalf("%s does not call itself a master: %v, %v", master, role, err)
		}
		sentinel := redis.NewSentinelClient(fromHost(host, survivors[host%2].Client))
		defer sentinel.Close()
		events := sentinel.Subscribe(t.Context(), "+switch-master")
		defer events.Close()
		_, err = events.ReceiveTimeout(t.Context(), leaderBound)
		must(t, err)
		conns = append(conns, conn)
		switches = append(switches, events)
	}
	ids := connectionIDs(t, conns)

	must(t, dead.Kill())
	after := awaitMasters(t, survivors, func(masters []string) bool { return !slices.Contains(masters, dead.Client) })
	for host, id := range connectionIDs(t, conns) {
		var want []string
		if before[host] == dead.Client {
			want = []string{strings.ReplaceAll("mymaster "+dead.Client+" "+after[host], ":", " ")}
		} else if after[host] != before[host] || id != ids[host] {
			t.Errorf("host %d goes from %s to %s, and from connection %d to %d", host, before[host], after[host], ids[host], id)
		}
		if got := pendingPayloads(t, switches[host]); !slices.Equal(got, want) {
			t.Errorf("host %d is told %q, want %q", host, got, want)
		}
	}

	must(t, dead.Start())
	if got := awaitMasters(t, c.Nodes, func([]string) bool { return true }); !slices.Equal(got, after) {
		t.Errorf("the return of %s has moved clients: %v", dead.Name, tally(got))
	}

	c.Nodes[2].Extra = "[client]\nsentinel_spread = false\n"
	must(t, c.Nodes[2].Reload())
	awaitMasters(t, c.Nodes, spreadOver(1))
}

// connectionIDs returns 0 for a client whose node does not answer.
func connectionIDs(t *testing.T, conns []*redis.Client) (ids []int64) {
	for _, conn := range conns {
		ids = append(ids, conn.ClientID(t.Context()).Val())
	}
	return ids
}

// pendingPayloads returns the messages that have been published so far. They precede the answer to a PING.
func pendingPayloads(t *testing.T, events *redis.PubSub) (payloads []string) {
	must(t, events.Ping(t.Context()))
	for {
		reply, err := events.ReceiveTimeout(t.Context(), leaderBound)
		must(t, err)
		message, ok := reply.(*redis.Message)
		if !ok {
			return payloads
		}
		payloads = append(payloads, message.Payload)
	}
}
