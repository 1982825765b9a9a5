//go:build monitoring

package monitoring

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

const bound = time.Minute

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startCluster runs three nodes with TLS, a cache and a feed, so that they export every metric.
func startCluster(t *testing.T) *harness.Cluster {
	c, err := harness.New(t.TempDir(), harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3, TLS: true}, harness.Three(1)...)
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	must(t, c.Start())
	must(t, c.AwaitServing(bound))
	if _, stderr, status := c.Nodes[0].CLI(bound, "cache", "set", "0", "--size", "64MiB"); status != 0 {
		t.Fatal(stderr)
	}
	if _, stderr, status := c.Nodes[0].CLI(bound, "feed", "create", "changes", "--match", "*", "--db", "9"); status != 0 {
		t.Fatal(stderr)
	}
	return c
}

// startServer runs a program until the test ends, and returns its URL.
func startServer(t *testing.T, program string, args ...string) string {
	addrs, err := harness.FreeAddrs("127.0.0.1", 1)
	must(t, err)
	cmd := exec.CommandContext(t.Context(), program, append(args, "--web.listen-address="+addrs[0])...)
	cmd.Stderr = os.Stderr
	must(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	return "http://" + addrs[0]
}

func fetch(ctx context.Context, url string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", res.Status, body)
	}
	return body, err
}

// workload makes four hits, three misses, two keys that expire and one failed call.
func workload(t *testing.T, n *harness.Node) {
	client := &harness.Client{Addr: n.Client}
	defer client.Close()
	for _, line := range []string{
		"CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 5",
		"SET s text", "HSET h f v", "SET brief v PX 1", "RPUSH list v", "PEXPIRE list 1",
		"GET s", "HGET h f", "HGET h absent", "MGET s {s}absent", "GET absent", "SCARD absent",
	} {
		_, _, err := client.Do(strings.Fields(line)...)
		must(t, err)
	}
	if _, _, err := client.Do("INCR", "s"); err == nil {
		t.Fatal("INCR of text succeeded")
	}
}
