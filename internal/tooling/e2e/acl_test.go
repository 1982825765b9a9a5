//go:build e2e

package e2e

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// session is one connection, which unlike a harness.Client never dials again.
type session struct {
	t       *testing.T
	conn    io.Writer
	replies *bufio.Reader
}

func openSession(t *testing.T, n *harness.Node) session {
	conn, err := harness.Dial(n.Client, time.Minute)
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	must(t, conn.SetDeadline(time.Now().Add(3*time.Minute)))
	return session{t, conn, bufio.NewReader(conn)}
}

// want sends a command whose reply is one line.
func (s session) want(line, prefix string) session {
	s.t.Helper()
	fmt.Fprintf(s.conn, "%s\r\n", line)
	if got, err := s.replies.ReadString('\n'); !strings.HasPrefix(got, prefix) {
		s.t.Fatalf("%s: %q, %v; want %s", line, got, err, prefix)
	}
	return s
}

func (s session) wantClosed() {
	s.t.Helper()
	if got, err := s.replies.ReadString('\n'); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		s.t.Fatalf("the connection is open: %q, %v", got, err)
	}
}

// ctrlerApart starts the node a with the ctrler, and b and c with a group each.
func ctrlerApart(t *testing.T) (a, b, c *harness.Node) {
	cluster := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1},
		harness.Spec{Name: "a", Ctrler: true}, harness.Spec{Name: "b", Groups: []int{1}}, harness.Spec{Name: "c", Groups: []int{2}})
	must(t, cluster.Start())
	must(t, cluster.AwaitServing(3*formBound))
	return cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
}

func awaitWarning(t *testing.T, n *harness.Node, text string, present bool) {
	t.Helper()
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		s, err := n.Status(ctx)
		if err == nil && strings.Contains(fmt.Sprint(s.Warnings), text) != present {
			err = fmt.Errorf("the warnings are %q", s.Warnings)
		}
		return err
	}))
}

func TestStoredUsersHoldOnEveryNode(t *testing.T) {
	t.Parallel()
	a, b, c := ctrlerApart(t)
	admin := openSession(t, b).want("CONFIG SET slowlog-log-slower-than 0", "+OK")
	admin.want("ACL SETUSER app on >hunter2 ~app:* +@all -@dangerous", "+OK")
	app := openSession(t, c).want("AUTH app hunter2", "+OK").want("SET app:1 v", "+OK").want("SET other v", "-NOPERM")
	awaitWarning(t, a, "anyone may log in", true)
	if log := fmt.Sprint(repliesTo(t, a, "ACL LOG")); !strings.Contains(log, "reason key context toplevel object other username app") {
		t.Errorf("ACL LOG at another node: %s", log)
	}
	admin.want("ACL SETUSER app -set", "+OK")
	app.want("SET app:1 v", "-NOPERM").want("EXISTS app:1", ":1")
	admin.want("ACL SETUSER app off", "+OK")
	app.wantClosed()
	openSession(t, c).want("AUTH app hunter2", "-WRONGPASS")

	admin.want("ACL SETUSER app on +@all", "+OK")
	openSession(t, c).want("AUTH app hunter2", "+OK").want("ACL SETUSER app allkeys", "-NOPERM")
	repliesTo(t, a, "SET unreadable v")
	openSession(t, c).want("AUTH app hunter2", "+OK").want(`EVAL "redis.call('flushdb') return 1" 0`, ":1").want("DBSIZE", ":0")
	for path, want := range map[string]int{"/v1/status": http.StatusOK, "/v1/rebalance/pause": http.StatusForbidden} {
		answer, err := http.Get("http://app:hunter2@" + c.HTTP + path)
		must(t, err)
		if answer.Body.Close(); answer.StatusCode != want {
			t.Errorf("%s: status %d, want %d", path, answer.StatusCode, want)
		}
	}
	if log := fmt.Sprint(repliesTo(t, b, "SLOWLOG GET -1")); !strings.Contains(log, "SETUSER") || strings.Contains(log, "hunter2") {
		t.Errorf("the slow log: %s", log)
	}
	must(t, filepath.WalkDir(filepath.Dir(a.Dir), func(path string, _ fs.DirEntry, _ error) error {
		if data, _ := os.ReadFile(path); bytes.Contains(data, []byte("hunter2")) {
			t.Errorf("%s has the password", path)
		}
		return nil
	}))
}

func TestStoredUsersAtANodeThatWasAway(t *testing.T) {
	t.Parallel()
	a, b, c := ctrlerApart(t)
	admin := openSession(t, b).want("ACL SETUSER old on >p +@all", "+OK").want("ACL SETUSER twice on >p +@all", "+OK")
	twice := openSession(t, c).want("AUTH twice p", "+OK")
	must(t, c.Pause())
	admin.want("ACL DELUSER twice none", ":1").want("ACL SETUSER twice on >p +@all", "+OK")
	must(t, c.Resume())
	twice.wantClosed()

	must(t, c.Kill())
	admin.want("ACL DELUSER old", ":1").want("ACL SETUSER new on >p +@all", "+OK")
	must(t, c.Start())
	must(t, harness.Await(time.Minute, c.Serving))
	openSession(t, c).want("AUTH old p", "-WRONGPASS").want("AUTH new p", "+OK")

	killEach(t, a, c)
	must(t, c.Start())
	must(t, harness.Await(time.Minute, c.Serving))
	openSession(t, c).want("AUTH old p", "-WRONGPASS").want("AUTH new p", "+OK").want("ACL WHOAMI", "$3")
	admin.want("ACL DELUSER new", "-TIMEOUT")
}

func TestUserOfTheFilesIsStoredOnce(t *testing.T) {
	t.Parallel()
	const users = "[[users]]\nname = 'app'\nstored = true\naccess = 'write'\npasswords = ['first']\n"
	cluster := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1, Password: "admin"},
		harness.Spec{Name: "a", Ctrler: true, Extra: users}, harness.Spec{Name: "b", Groups: []int{1}, Extra: users}, harness.Spec{Name: "c", Extra: users})
	a, b, c := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
	must(t, cluster.Start())
	must(t, cluster.AwaitServing(3*formBound))
	app := openSession(t, b).want("AUTH app first", "+OK").want("SET k v", "+OK").want("ACL SETUSER app nopass", "-NOPERM")
	must(t, c.Kill())
	openSession(t, a).want("AUTH admin", "+OK").want("ACL SETUSER app resetpass >second", "+OK")
	app.want("SET k v", "+OK")
	openSession(t, b).want("AUTH app first", "-WRONGPASS").want("AUTH app second", "+OK")

	// The ctrler stays down, so c can learn of the change only from b.
	killEach(t, a, b)
	must(t, cluster.Start(b, c))
	for _, n := range []*harness.Node{b, c} {
		must(t, harness.Await(time.Minute, n.Serving))
		openSession(t, n).want("AUTH app first", "-WRONGPASS").want("AUTH app second", "+OK").want("EXISTS k", ":1")
	}

	must(t, a.Start())
	must(t, cluster.AwaitServing(3*formBound))
	openSession(t, a).want("AUTH admin", "+OK").want("ACL DELUSER app", ":1")
	killEach(t, a, b, c)
	must(t, cluster.Start())
	must(t, cluster.AwaitServing(3*formBound))
	openSession(t, c).want("AUTH app first", "-WRONGPASS").want("AUTH app second", "-WRONGPASS")
}

func TestFilesWinOverStoredUsers(t *testing.T) {
	t.Parallel()
	a, b, c := ctrlerApart(t)
	open := openSession(t, b).want("ACL SETUSER ops on >stored +@all", "+OK").want("ACL SETUSER root on >p ~* &* +@all", "+OK")
	open.want("ACL SETUSER default off", "-ERR the user default").want("ACL DELUSER default", "-ERR")
	c.Extra = "[[users]]\nname = 'ops'\naccess = 'admin'\npasswords = ['filed']\n"
	must(t, c.Reload())
	openSession(t, c).want("AUTH ops stored", "-WRONGPASS").want("AUTH ops filed", "+OK").want("ACL SETUSER app", "+OK")
	ops := harness.Client{Addr: c.Client}
	defer ops.Close()
	if shown := fmt.Sprint(ops.Pipeline([]string{"AUTH", "ops", "filed"}, []string{"ACL", "GETUSER", "ops"})[1].Reply); !strings.Contains(shown, "passwords []") {
		t.Errorf("ACL GETUSER of a file's user: %s", shown)
	}
	awaitWarning(t, a, "files have different users", true)
	awaitWarning(t, a, "old passwords (ops)", true)

	must(t, c.Kill())
	open.want("ACL SETUSER app on", "-NOPERM changing users needs a login")
	open.want("AUTH root p", "+OK").want("ACL SETUSER ops nopass", "-ERR the user ops is in the file of c").want("ACL SETUSER app on", "+OK")
	c.Extra = ""
	must(t, c.Start())
	awaitWarning(t, a, "files have different users", false)
}

func TestConcurrentEditsOfOneUserAllCount(t *testing.T) {
	t.Parallel()
	a, b, c := ctrlerApart(t)
	const editors = 200
	var edits sync.WaitGroup
	for i := range editors {
		edits.Go(func() {
			conn := &harness.Client{Addr: []*harness.Node{a, b, c}[i%3].Client}
			defer conn.Close()
			if _, _, err := conn.Do("ACL", "SETUSER", "shared", fmt.Sprint("~key", i)); err != nil {
				t.Error(err)
			}
		})
	}
	edits.Wait()
	if n := strings.Count(fmt.Sprint(repliesTo(t, c, "ACL GETUSER shared")), "~key"); n != editors {
		t.Errorf("the user has %d patterns", n)
	}
}
