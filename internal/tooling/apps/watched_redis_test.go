//go:build apps

package apps

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"shardkv/internal/tooling/harness"
)

// watchedRedis is a Redis with a replica and three sentinels.
type watchedRedis struct {
	t               *testing.T
	master, replica string
	sentinels       []string
	dir             string
	running         map[string]*program // by address
}

func startWatchedRedis(t *testing.T) *watchedRedis {
	addrs, err := harness.FreeAddrs("127.0.0.1", 5)
	must(t, err)
	r := &watchedRedis{t: t, master: addrs[0], replica: addrs[1], sentinels: addrs[2:], dir: t.TempDir(), running: map[string]*program{}}
	r.start(r.master, "--repl-diskless-sync-delay", "0")
	r.startReplica()
	const watch = "sentinel monitor mymaster %s 2\nsentinel down-after-milliseconds mymaster 2000\nsentinel failover-timeout mymaster 5000\n"
	for _, addr := range r.sentinels {
		must(t, os.WriteFile(filepath.Join(r.dir, addr), fmt.Appendf(nil, watch, strings.Replace(r.master, ":", " ", 1)), 0o644))
		r.startSentinel(addr)
	}
	r.awaitAgreement()
	return r
}

func (r *watchedRedis) start(addr string, args ...string) {
	host, port, _ := strings.Cut(addr, ":")
	args = append([]string{"redis-server"}, args...)
	r.running[addr] = start(r.t, "", nil, append(args, "--bind", host, "--port", port)...)
	awaitPong(r.t, addr)
}

func (r *watchedRedis) startSentinel(addr string) {
	r.start(addr, filepath.Join(r.dir, addr), "--sentinel")
}

// startReplica turns on the events that Spring Session needs, since it does that only at the first master.
func (r *watchedRedis) startReplica() {
	host, port, _ := strings.Cut(r.master, ":")
	r.start(r.replica, "--replicaof", host, port, "--repl-diskless-sync-delay", "0", "--notify-keyspace-events", "Egx")
	awaitReply(r.t, r.replica, "master_link_status:up", "INFO", "replication")
}

func (r *watchedRedis) awaitAgreement() {
	for _, addr := range r.sentinels {
		awaitReply(r.t, addr, "status=ok,address="+r.master+",slaves=1,sentinels=3", "INFO", "sentinel")
	}
}

// killMaster also kills a sentinel, as the loss of a host does. Both return after whileDown.
func (r *watchedRedis) killMaster(whileDown func()) {
	r.running[r.master].end(r.t, syscall.SIGKILL)
	r.running[r.sentinels[0]].end(r.t, syscall.SIGKILL)
	r.master, r.replica = r.replica, r.master
	whileDown()
	r.startReplica()
	r.startSentinel(r.sentinels[0])
	r.awaitAgreement()
}

// restartServers has the sentinels switch to the replica, and restarts the former master.
func (r *watchedRedis) restartServers() {
	awaitReply(r.t, r.sentinels[1], "OK", "SENTINEL", "FAILOVER", "mymaster")
	r.master, r.replica = r.replica, r.master
	r.awaitAgreement()
	r.running[r.replica].end(r.t, syscall.SIGTERM)
	r.startReplica()
}

func (r *watchedRedis) restartSentinels() {
	for _, addr := range r.sentinels {
		r.running[addr].end(r.t, syscall.SIGTERM)
		r.startSentinel(addr)
	}
}
