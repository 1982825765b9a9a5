//go:build apps

package apps

import (
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// failOverSentinel has a real Sentinel switch the master, and returns the kinds of error that each client sees.
func failOverSentinel(t *testing.T) errorKinds {
	words := strings.NewReplacer(":", " ").Replace
	master := startRedis(t, "--repl-diskless-sync-delay", "0")
	replica := startRedis(t, strings.Fields("--replicaof "+words(master))...)
	awaitReply(t, replica, "master_link_status:up", "INFO", "replication")
	sentinels, err := harness.FreeAddrs("127.0.0.1", 1)
	must(t, err)
	file := filepath.Join(t.TempDir(), "sentinel.conf")
	listen := strings.Replace(sentinels[0], ":", "\nport ", 1)
	must(t, os.WriteFile(file, fmt.Appendf(nil, "bind %s\nsentinel monitor mymaster %s 1\n", listen, words(master)), 0o644))
	start(t, "", nil, "redis-server", file, "--sentinel")
	awaitPong(t, sentinels[0])

	f := fleet{}
	f.addSentinelClients(t, sentinels)
	delete(f, rq.name) // A busy worker may exit here, which is no excuse on a cluster.
	seen := f.errorsDuring(t, func() {
		awaitReply(t, sentinels[0], "OK", "SENTINEL", "FAILOVER", "mymaster")
		awaitReply(t, master, "role:slave", "INFO", "replication")
	})
	seen[behindProxy] = seen[redisPy.name]
	t.Logf("%q", seen)
	return seen
}

// failOverCluster has a replica of a real Redis Cluster take over, and then stops the old master.
// It returns the kinds of error that busy clients see, and those that idle ones see afterwards.
func failOverCluster(t *testing.T) errorKinds {
	master := startClusterNode(t)
	replica := startClusterNode(t)
	awaitReply(t, master.addr, "OK", "CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	awaitReply(t, replica.addr, "OK", "CLUSTER", "MEET", "127.0.0.1", master.port, master.busPort)
	awaitReply(t, replica.addr, "OK", "CLUSTER", "REPLICATE", awaitReply(t, master.addr, "", "CLUSTER", "MYID"))
	awaitReply(t, replica.addr, "master_link_status:up", "INFO", "replication")
	awaitReply(t, master.addr, "cluster_state:ok", "CLUSTER", "INFO")
	awaitReply(t, master.addr, "OK", "SET", "key", "value") // The map leaves out a replica that has received nothing.
	awaitReply(t, master.addr, replica.port, "CLUSTER", "SLOTS")

	f := fleet{}
	f.addClusterClients(t, master.addr)
	delete(f, "cluster node-redis 4") // Its transactions fail for ever here, which is no excuse either.
	idle := startIdleClients(t, master.addr)
	seen := f.errorsDuring(t, func() {
		awaitReply(t, replica.addr, "OK", "CLUSTER", "FAILOVER")
		awaitReply(t, master.addr, "role:slave", "INFO", "replication")
		<-time.After(4 * time.Second) // A node that leaves redirects for as long.
		must(t, master.cmd.Process.Signal(syscall.SIGTERM))
		master.wait(t)
	})
	maps.Copy(seen, idle.errorsOnWaking(t))
	t.Logf("%q", seen)
	return seen
}

type clusterNode struct {
	*program
	addr, port, busPort string
}

func startClusterNode(t *testing.T) clusterNode {
	addrs, err := harness.FreeAddrs("127.0.0.1", 2)
	must(t, err)
	n := clusterNode{addr: addrs[0]}
	_, n.port, _ = net.SplitHostPort(addrs[0])
	_, n.busPort, _ = net.SplitHostPort(addrs[1])
	n.program = start(t, "", nil, "redis-server", "--bind", "127.0.0.1", "--port", n.port, "--save", "",
		"--cluster-enabled", "yes", "--cluster-port", n.busPort, "--repl-diskless-sync-delay", "0")
	awaitPong(t, n.addr)
	return n
}
