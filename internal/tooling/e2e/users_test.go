//go:build e2e

package e2e

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

func TestUsersFollowAReload(t *testing.T) {
	t.Parallel()
	user := func(access, password string) string {
		return fmt.Sprintf("[[users]]\nname = 'app'\naccess = %q\npasswords = [%q]\nkeys = ['app:*']\n", access, password)
	}
	c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1, Password: "hunter0"},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}, Extra: user("read", "hunter1")})
	must(t, c.Start())
	must(t, c.AwaitServing(3*formBound))
	n := c.Nodes[0]
	conn, err := harness.Dial(n.Client, time.Minute)
	must(t, err)
	defer conn.Close()
	must(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	replies := bufio.NewReader(conn)
	ask := func(line, want string) {
		t.Helper()
		fmt.Fprintf(conn, "%s\r\n", line)
		if got, err := replies.ReadString('\n'); !strings.HasPrefix(got, want) {
			t.Fatalf("%s: %q, %v; want %s", line, got, err, want)
		}
	}
	ask("AUTH app hunter1", "+OK")
	ask("SET app:1 v", "-NOPERM")

	hash := fmt.Sprintf("sha256:%x", sha256.Sum256([]byte("hunter2")))
	n.Extra = user("admin", hash)
	must(t, n.Reload())
	ask("SET app:1 v", "+OK")
	ask("SET other v", "-NOPERM")
	ask("SLOWLOG RESET", "+OK")
	ask("AUTH app hunter1", "-WRONGPASS")
	ask("AUTH app "+hash, "-WRONGPASS")
	ask("AUTH app hunter2", "+OK")

	n.Extra = ""
	must(t, n.Reload())
	if _, err := replies.ReadByte(); err != io.EOF {
		t.Errorf("the connection of a removed user: %v, want it closed", err)
	}
	if log := n.LogTail(1000); !strings.Contains(log, "user=app") || strings.Contains(log, "hunter") || strings.Contains(log, hash) {
		t.Errorf("the log must name the user of SLOWLOG RESET, and no secret:\n%s", log)
	}
}
