//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/tooling/harness"
)

// disturbBackup runs a backup command through a proxy, which calls disturb before it
// passes on the second answer of a route.
func disturbBackup(t *testing.T, n *harness.Node, path string, disturb func(kill func()), args ...string) (string, error) {
	bin, err := harness.Binary()
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var answers atomic.Int32
	exited := make(chan struct{})
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.HTTP})
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.URL.Path == path && answers.Add(1) == 2 {
			disturb(func() { cancel(); <-exited })
		}
		return nil
	}
	server := httptest.NewServer(proxy)
	defer server.Close()
	out, err := exec.CommandContext(ctx, bin, append([]string{"--addr", server.Listener.Addr().String(), "backup"}, args...)...).CombinedOutput()
	if close(exited); answers.Load() < 2 {
		t.Fatalf("backup %v ended early: %v\n%s", args, err, out)
	}
	return string(out), err
}

func TestBackupInterrupted(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startShape(t, 4, 1, 1, harness.Three()[0], harness.Spec{Name: "b", Groups: []int{1}})
	src, holder, dst, dir := c.Nodes[0], c.Nodes[1], emptyNode(t, 7, 1), t.TempDir()
	reads := []string{"DBSIZE", "LLEN list"}
	for i := range 40 { // the list spans three files
		repliesTo(t, src, fmt.Sprint("RPUSH list ", i, strings.Repeat("x", 300_000)), fmt.Sprintf("SET %d v EX 9000", i))
		reads = append(reads, fmt.Sprint("LINDEX list ", i), fmt.Sprint("PEXPIRETIME ", i))
	}
	killAt := func(n *harness.Node, path, verb string) {
		if out, err := disturbBackup(t, n, path, func(kill func()) { kill() }, verb, dir); err == nil {
			t.Fatalf("%s was not killed: %s", verb, out)
		}
	}

	killAt(src, backup.PathPage, "create")
	repliesTo(t, src, "SET after kill")
	wantBackup(t, src, 1, "did not finish", "verify", dir)

	out, err := disturbBackup(t, src, backup.PathPage, func(func()) {
		if status, err := holder.Stop(); errors.Join(err, holder.Start()) != nil || status != 0 {
			t.Errorf("the node with the pins did not restart: exit status %d, %v", status, err)
		}
	}, "create", dir)
	if files, _ := os.ReadDir(dir); err != nil || !strings.Contains(out, "starts again") || len(files) != 3+1 {
		t.Fatalf("create with a lost pin: %v, files %v\n%s", err, files, out)
	}

	repliesTo(t, dst, "SELECT 9", "SET other key")
	wantBackup(t, dst, 1, "not empty", "restore", dir)
	repliesTo(t, dst, "SELECT 9", "DEL other")
	killAt(dst, backup.PathLoad, "restore")
	// Clients can write only while the marker is away.
	marker := repliesTo(t, dst, "SELECT 15", "KEYS *")[1].([]any)[0].(string)
	tamper := func(files int, line string) {
		repliesTo(t, dst, "SELECT 15", "DEL "+marker, "SELECT 0", line, "SELECT 15", fmt.Sprint("SET ", marker, " ", files))
	}
	if n := repliesTo(t, dst, "LLEN list")[0].(int64); n == 0 || n >= 40 {
		t.Fatalf("the interrupted restore has %d of 40 elements", n)
	}
	tamper(0, "SET other key")
	wantBackup(t, dst, 1, "not empty", "restore", dir)
	tamper(0, "DEL other")
	wantBackup(t, dst, 0, "keys: 42,", "restore", dir)
	wantSameReplies(t, src, dst, append(reads, "SELECT 15", "DBSIZE")...)

	// The marker is ahead of the data if restored keys are deleted.
	repliesTo(t, dst, "FLUSHALL")
	killAt(dst, backup.PathLoad, "restore")
	tamper(2, "DEL list")
	wantBackup(t, dst, 0, "keys: 42,", "restore", dir)
	wantSameReplies(t, src, dst, reads...)

	// A value that a client has changed is named, and restored once it is deleted.
	for key, change := range map[string]string{"7": "SET 7 w KEEPTTL", "8": "PERSIST 8", "list": "LSET list 39 w"} {
		tamper(3, change)
		wantBackup(t, dst, 1, fmt.Sprintf("%q in database 0 differs", key), "restore", dir)
		tamper(3, "DEL "+key)
	}
	wantBackup(t, dst, 0, "keys: 42,", "restore", dir)
	wantSameReplies(t, src, dst, reads...)
}

// Collections of every type are interrupted between their records.
func TestBackupResumesCollections(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	src, dir := emptyNode(t, 1, 1), t.TempDir()
	pad := strings.Repeat("x", 300_000)
	for i := range 30 {
		repliesTo(t, src, fmt.Sprintf("HSET h f%d %s", 30-i, pad), fmt.Sprintf("SADD s %d%s", i, pad), fmt.Sprintf("ZADD z 0.%d %[1]d%s", i, pad),
			fmt.Sprintf("XADD x %d-1 f %s", i, pad))
	}
	repliesTo(t, src, "XGROUP CREATE x g 0", "XREADGROUP GROUP g c COUNT 2 STREAMS x >")
	wantBackup(t, src, 0, "keys: 4,", "create", dir)
	dst := emptyNode(t, 3, 1)
	m, _ := os.ReadDir(dir)
	for files := range len(m) - 2 { // each run gets one file further
		if out, err := disturbBackup(t, dst, backup.PathLoad, func(kill func()) { kill() }, "restore", dir); err == nil {
			t.Fatalf("after %d files: %s", files, out)
		}
		if repliesTo(t, dst, "DBSIZE")[0] == int64(4) {
			break
		}
	}
	wantBackup(t, dst, 0, "keys: 4,", "restore", dir)
	wantSameReplies(t, src, dst, "HKEYS h", "SCARD s", "ZCARD z", "XLEN x", "XPENDING x g")
}

// Nodes other than the one at --addr know of a backup and of an unfinished restore, also
// after a restart.
func TestBackupIsMonitored(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const metric = "shardkv_backup_last_success_timestamp_seconds"
	c := startShape(t, 4, 1, 1, harness.Three(1)[0], harness.Spec{Name: "b"})
	n, other, dir := c.Nodes[0], c.Nodes[1], t.TempDir()
	for i := range 15 {
		repliesTo(t, n, fmt.Sprint("SET k", i, " ", strings.Repeat("x", 900_000)))
	}
	wantUnfinished := func(want bool) {
		t.Helper()
		if out, errs, _ := other.CLI(time.Minute, "status"); strings.Contains(out, "is unfinished") != want {
			t.Fatalf("want an unfinished restore: %t\n%s%s", want, out, errs)
		}
	}
	interrupt := func() {
		repliesTo(t, n, "FLUSHALL")
		disturbBackup(t, n, backup.PathLoad, func(kill func()) { kill() }, "restore", dir)
		wantUnfinished(true)
	}
	before := time.Now().Unix()
	wantBackup(t, n, 0, "keys: 15,", "create", dir)
	interrupt()
	must(t, errors.Join(other.Kill(), other.Start(), c.AwaitServing(time.Minute)))
	wantUnfinished(true)
	if at, err := other.Metric(t.Context(), metric); err != nil || int64(at) < before || int64(at) > time.Now().Unix() {
		t.Errorf("%s: %v, %v; the backup began at %d", metric, at, err, before)
	}
	wantBackup(t, n, 0, "keys: 15,", "restore", dir)
	wantUnfinished(false)
	interrupt()
	repliesTo(t, n, "FLUSHALL")
	wantUnfinished(false)
}
