//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// fewFiles is a shell script that runs its arguments with 1024 descriptors.
const fewFiles = `ulimit -n 1024 && exec "$0" "$@"`

// If this fails, idle connections take the descriptors that the replicas need.
func TestFewDescriptors(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 64, CtrlerReplicas: 3, GroupReplicas: 3}, harness.Three(1, 2, 3)...)
	for _, n := range c.Nodes {
		must(t, n.StartUnder("sh", "-c", fewFiles))
	}
	must(t, c.AwaitServing(leaderBound))
	writeBesideIdleConnections(t, c.Nodes)
}

// The nodes of dev share one limit.
func TestFewDescriptorsInDev(t *testing.T) {
	skipIfShort(t)
	bin, err := harness.Binary()
	must(t, err)
	port, err := harness.FreeRow("127.0.0.1", 4*devNodes, devPort)
	must(t, err)
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	defer log.Close()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", fewFiles,
		bin, "dev", "--client-port", fmt.Sprint(port), "--data-dir", t.TempDir(), "--log-level", "info")
	cmd.Stderr = log
	must(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	var nodes []*harness.Node
	for i := range devNodes {
		addr := func(kind int) string { return fmt.Sprint("127.0.0.1:", port+devPort(4*i+kind)) }
		nodes = append(nodes, &harness.Node{Client: addr(0), HTTP: addr(3), Log: log.Name()})
	}
	writeBesideIdleConnections(t, nodes)
}

func writeBesideIdleConnections(t *testing.T, nodes []*harness.Node) {
	const idle = 1100
	connect := func(addr string) net.Conn {
		conn, err := net.DialTimeout("tcp", addr, refusedBound)
		must(t, err)
		t.Cleanup(func() { conn.Close() })
		must(t, conn.SetDeadline(time.Now().Add(refusedBound)))
		return conn
	}
	writers, limits := make([]harness.Client, len(nodes)), make([]int, len(nodes))
	for i, n := range nodes {
		writers[i].Addr = n.Client
		defer writers[i].Close()
		reply, _, err := writers[i].Retry(leaderBound, "CONFIG", "GET", "maxclients")
		must(t, err)
		limits[i], err = strconv.Atoi(reply.([]any)[1].(string))
		must(t, err)
		admitted := 1
		for range idle {
			conn := connect(n.Client)
			fmt.Fprint(conn, "PING\r\n")
			switch line, err := bufio.NewReader(conn).ReadString('\n'); line {
			case "+PONG\r\n":
				admitted++
			case "-ERR max number of clients reached\r\n":
			default:
				t.Fatalf("after %d clients: %q, %v", admitted, line, err)
			}
		}
		if admitted != limits[i] {
			t.Errorf("%d clients were admitted, and maxclients is %d", admitted, limits[i])
		}
	}
	for _, n := range nodes {
		for range idle {
			fmt.Fprintf(connect(n.HTTP), "GET /healthz HTTP/1.1\r\nHost: %s\r\n\r\n", n.HTTP)
		}
	}
	value := strings.Repeat("v", 500_000)
	for i := range 100 { // in one group, so that its memtable is flushed
		must(t, harness.Await(leaderBound, func(context.Context) error {
			_, _, err := writers[i%len(writers)].Do("SET", fmt.Sprint("{k}", i), value)
			return err
		}))
	}
	for i, n := range nodes {
		log, err := os.ReadFile(n.Log)
		must(t, err)
		if text := string(log); strings.Contains(text, "too many open files") || !strings.Contains(text, fmt.Sprint("maxclients=", limits[i])) {
			t.Errorf("the log must name the client limit and no lack of descriptors:\n%s", text)
		}
	}
}
