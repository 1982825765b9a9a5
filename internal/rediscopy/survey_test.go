//go:build redis

package rediscopy

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/certtest"
	"shardkv/internal/transport/certs"
)

// importWith runs an import, and calls midway after its first batch.
func importWith(t *testing.T, from URL, midway func()) (Result, error) {
	once := sync.OnceFunc(midway)
	return Import(t.Context(), Options{Redis: from, Shardkv: startRedis(t), Progress: func(_, _ int64) { once() }, Report: func(s Problem) { t.Errorf("skipped %v", s) }})
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func replicaOf(e Endpoint) string { return "replicaof " + strings.Replace(e.Addr, ":", " ", 1) }

func TestDisturbedSourceAgainstRedis(t *testing.T) { onBoth(t, testDisturbedSource) }

func testDisturbedSource(t *testing.T, p program) {
	for _, c := range []struct {
		db             int
		midway         []string
		fails, warning string
	}{
		{allDatabases, []string{"ping"}, "", ""},
		{allDatabases, []string{"save"}, "", ""},
		{allDatabases, []string{"set k1 new"}, "", warnWritten},
		{allDatabases, []string{"set k1 new", "save"}, "", warnWritten},
		{allDatabases, []string{"client kill type normal"}, "", ""},
		{allDatabases, []string{"flushall"}, "flushed", ""},
		{0, []string{"flushdb"}, "flushed", ""},
		{0, []string{"select 1", "set k v", "flushdb"}, "", warnWritten},
		{allDatabases, []string{"swapdb 0 1"}, "swapped", ""},
		{allDatabases, nil, "restarted", ""},
	} {
		t.Run(fmt.Sprint(c.midway), func(t *testing.T) {
			from := p.start(t)
			src := dialNode(t, from)
			run(t, src, append([]string{"set k1 v", "save"}, numbered(3000, "set k%d v")...)...)
			r, err := importWith(t, URL{from, c.db}, func() {
				if c.midway == nil {
					p.restart(t, from)
				}
				run(t, src, c.midway...)
			})
			if c.fails != "" {
				wantError(t, err, c.fails)
			} else if err != nil || r.Copied != 3000 || strings.Join(r.Warnings, "") != c.warning {
				t.Error(r, err)
			}
		})
	}
}

func TestLoadingSourceAgainstRedis(t *testing.T) {
	onBoth(t, func(t *testing.T, p program) {
		from := p.start(t)
		run(t, dial(t, from, 0), numbered(500, "set k%d "+largest[:20])...)
		run(t, dial(t, from, 9), "set loaded last")
		p.restart(t, from, "--key-load-delay", "1000", "--loading-process-events-interval-bytes", "1024")
		if r, err := importWith(t, URL{from, allDatabases}, func() {}); err != nil || r.Copied != 501 {
			t.Error(r, err)
		}
	})
}

func TestReplicaAgainstRedis(t *testing.T) { onBoth(t, testReplica) }

func testReplica(t *testing.T, p program) {
	primary, from := p.start(t), URL{p.start(t), allDatabases}
	replica := dialNode(t, from.Endpoint)
	run(t, dialNode(t, primary), numbered(3000, "set k%d v")...)
	run(t, replica, "config set masterauth wrong", replicaOf(primary))
	_, err := importWith(t, from, func() {})
	wantError(t, err, "not in sync")

	run(t, replica, "config set masterauth sesame")
	await(t, replica, "info", "master_link_status:up")
	if r, err := importWith(t, from, func() {}); err != nil || r.Copied != 3000 || len(r.Warnings) > 0 {
		t.Error(r, err)
	}
	_, err = importWith(t, from, func() {
		run(t, dialNode(t, primary), replicaOf(p.start(t)))
		await(t, replica, "dbsize", "0")
		await(t, replica, "exists k1", "0")
		await(t, replica, "info", "master_link_status:up")
	})
	wantError(t, err, "other data")
}

// moveSlot migrates the slot of k3, and leaves the migration open unless finish is set.
func moveSlot(t *testing.T, from, to client, finish bool) {
	run(t, to, "cluster setslot 4576 importing "+nodeID(t, from))
	run(t, from, "cluster setslot 4576 migrating "+nodeID(t, to),
		"migrate "+strings.Replace(to.server.Addr, ":", " ", 1)+" k3 0 9000 auth sesame")
	for _, node := range []client{to, from} {
		if finish {
			run(t, node, "cluster setslot 4576 node "+nodeID(t, to))
		}
	}
}

func TestDisturbedClusterAgainstRedis(t *testing.T) { onBoth(t, testDisturbedCluster) }

func testDisturbedCluster(t *testing.T, p program) {
	nodes := p.startCluster(t, nil, nil, nil)
	from := URL{nodes[0].server.Endpoint, allDatabases}
	run(t, dial(t, from.Endpoint, 0), numbered(100, "set k%d v")...)
	_, err := importWith(t, from, func() {
		moveSlot(t, nodes[0], nodes[1], true)
		moveSlot(t, nodes[1], nodes[0], true)
	})
	wantError(t, err, "resharded")

	run(t, nodes[2], "cluster replicate "+nodeID(t, nodes[1]))
	await(t, nodes[2], "info", "master_link_status:up")
	if r, err := importWith(t, URL{nodes[2].server.Endpoint, allDatabases}, func() {}); err != nil || r.Copied != 100 {
		t.Error("through a replica:", r, err)
	}
	_, err = importWith(t, from, func() {
		run(t, nodes[2], "cluster failover takeover")
		await(t, nodes[1], "info", "role:slave")
	})
	if !isUnstable(err) {
		t.Errorf("after a failover: got %v", err)
	}

	await(t, nodes[0], "cluster nodes", "slave "+nodeID(t, nodes[2]))
	moveSlot(t, nodes[0], nodes[2], false)
	_, err = importWith(t, from, func() {})
	wantError(t, err, "migrating a slot")
}

// A cluster lists a failed primary until somebody removes it, although it has no slots.
func TestDeadNodeWithoutSlotsAgainstRedis(t *testing.T) {
	onBoth(t, func(t *testing.T, p program) {
		nodes := p.startCluster(t, nil, nil, nil)
		from := URL{nodes[0].server.Endpoint, allDatabases}
		run(t, dial(t, from.Endpoint, 0), numbered(100, "set k%d v")...)
		nodes[2].do(t.Context(), "shutdown", "nosave")
		await(t, nodes[0], "cluster nodes", "disconnected")
		if r, err := importWith(t, from, func() {}); err != nil || r.Copied != 100 {
			t.Error(r, err)
		}
	})
}

func TestExportSkipsDatabasesThatAClusterLacksAgainstRedis(t *testing.T) {
	t.Parallel()
	to := redisServer.startCluster(t, nil, nil)[0].server.Endpoint
	_, from := startShardkv(t, false)
	run(t, dial(t, from, 0), "set copied v")
	run(t, dial(t, from, 1), "set skipped v")
	if r, err := Export(t.Context(), quietOptions(to, from)); err != nil || r.Copied != 1 || r.Skipped != 1 {
		t.Error(r, err)
	}
}

func TestValkeyClusterAgainstRedis(t *testing.T) {
	t.Parallel()
	args := []string{"--cluster-databases", "4"}
	from := valkeyServer.startCluster(t, args, args)[0].server.Endpoint
	run(t, dial(t, from, 3), append(numbered(100, "set k%d v"), "hset h f v", "hexpire h 1000 fields 1 f")...)
	r, err := importWith(t, URL{from, allDatabases}, func() {})
	if err != nil || r.Copied != 101 || !r.Lossy || !slices.Equal(r.Warnings, []string{warnFieldTTLs}) {
		t.Error(r, err)
	}
}

func TestClusterCertificatesAgainstRedis(t *testing.T) {
	t.Parallel()
	ca := certtest.New(t)
	authority, err := certs.ReadAuthority(ca.Dir)
	check(t, err)
	for _, c := range []struct{ second, announced, fails string }{
		{"localhost", "", ""}, {"127.0.0.1", "", ""}, {"b.test", "b.test", ""}, {"b.test", "", "certificate"},
	} {
		var args [][]string
		ports := []string{freePort(t), freePort(t)}
		for i, host := range []string{"localhost", c.second} {
			pair, err := certs.Issue(authority, "n", []string{host}, time.Now().Add(time.Hour))
			check(t, err)
			check(t, certs.Write(ca.Dir, ports[i], pair))
			cert, key := certs.Paths(ca.Dir, ports[i])
			args = append(args, []string{"--tls-port", ports[i], "--tls-auth-clients", "no", "--tls-cert-file", cert, "--tls-key-file", key})
		}
		args[1] = append(args[1], "--cluster-announce-hostname", c.announced)
		nodes := redisServer.startCluster(t, args...)
		await(t, nodes[0], "cluster slots", c.announced)
		run(t, dial(t, nodes[0].server.Endpoint, 0), numbered(100, "set k%d v")...)
		for i, node := range nodes { // Redis 7.0 would name its plain ports to TLS clients.
			run(t, node, "config set cluster-announce-port "+ports[i])
			await(t, nodes[0], "cluster slots", ports[i])
		}
		from := Endpoint{Addr: "127.0.0.1:" + ports[0], Password: "sesame", TLS: &tls.Config{ServerName: "localhost", RootCAs: ca.Roots}}
		if r, err := importWith(t, URL{from, allDatabases}, func() {}); c.fails != "" {
			wantError(t, err, c.fails)
		} else if err != nil || r.Copied != 100 {
			t.Error(c, r, err)
		}
	}
}

func TestClusterWithPlainAndTLSPortsAgainstRedis(t *testing.T) {
	t.Parallel()
	ca := certtest.New(t)
	authority, err := certs.ReadAuthority(ca.Dir)
	check(t, err)
	pair, err := certs.Issue(authority, "n", []string{"localhost"}, time.Now().Add(time.Hour))
	check(t, err)
	check(t, certs.Write(ca.Dir, "n", pair))
	cert, key := certs.Paths(ca.Dir, "n")
	withTLS := func(port string) []string {
		return []string{"--tls-port", port, "--tls-auth-clients", "no", "--tls-cert-file", cert, "--tls-key-file", key}
	}
	port := freePort(t)
	nodes := redis8Server.startCluster(t, withTLS(port), withTLS(freePort(t)))
	run(t, dial(t, nodes[0].server.Endpoint, 0), numbered(100, "set k%d v")...)
	from := Endpoint{Addr: "127.0.0.1:" + port, Password: "sesame", TLS: &tls.Config{ServerName: "localhost", RootCAs: ca.Roots}}
	if r, err := importWith(t, URL{from, allDatabases}, func() {}); err != nil || r.Copied != 100 {
		t.Error(r, err)
	}
}
