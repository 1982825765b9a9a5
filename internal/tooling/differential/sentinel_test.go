//go:build redis

package differential

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// startSentinels returns the Sentinel port of a new node, and a real sentinel that watches that node.
func startSentinels(t *testing.T) (ours, theirs string) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := harness.New(t.TempDir(), harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1}, harness.Three(1)[0])
	must(err)
	t.Cleanup(func() { must(c.Close()) })
	n := c.Nodes[0]
	must(n.AddSentinelPort())
	must(c.Start())
	must(c.AwaitServing(time.Minute))

	addrs, err := harness.FreeAddrs("127.0.0.1", 1)
	must(err)
	file := filepath.Join(t.TempDir(), "sentinel.conf")
	listen := strings.Replace(addrs[0], ":", "\nport ", 1)
	must(os.WriteFile(file, fmt.Appendf(nil, "bind %s\nsentinel monitor mymaster %s 1\n", listen, strings.Replace(n.Client, ":", " ", 1)), 0o644))
	cmd := exec.CommandContext(t.Context(), redis72.find(t), file, "--sentinel")
	must(cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	must(harness.Await(time.Minute, func(context.Context) error {
		conn, err := net.Dial("tcp", addrs[0])
		if err == nil {
			conn.Close()
		}
		return err
	}))
	return n.Sentinel, addrs[0]
}

func TestSentinelPort(t *testing.T) {
	t.Parallel()
	ourPort, theirPort := startSentinels(t)
	// The release, the connection's id, and the advice after an unknown command.
	own := regexp.MustCompile(`7\.[24]\.\d+|"id" :\d+|', w.*`)
	for _, protocol := range []int{2, 3} {
		ours := dial(t, protocol, "tcp", ourPort)
		theirs := dial(t, protocol, "tcp", theirPort)
		for line := range strings.SplitSeq(`hello;ping;ping a;role;info sentinel;info replication;info keyspace;auth x
			;sentinel get-master-addr-by-name mymaster;sentinel get-master-addr-by-name x;sentinel master x;sentinel;sentinel x
			;sentinel sentinels mymaster;sentinel replicas mymaster;client setname a;client getname;client tracking on optin
			;sentinel ckquorum mymaster;sentinel ckquorum x;sentinel ckquorum;sentinel myid x
			;get a;get;select 0;echo a;multi;config get a;cluster nodes;pubsub numpat;command docs get
			;subscribe +sdown;psubscribe *;ping;role;unsubscribe;punsubscribe;role`, ";") {
			got := own.ReplaceAllString(ours(words(line))[0], "")
			want := own.ReplaceAllString(theirs(words(line))[0], "")
			if got != want {
				t.Errorf("RESP%d, %s:\ngot  %s\nwant %s", protocol, line, got, want)
			}
		}
	}
}
