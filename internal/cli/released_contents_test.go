package cli

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/adminapi"
	"shardkv/internal/kv"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/version"
)

func contentsFile(point int) string { return fmt.Sprintf("contents%d.txt", point) }

// wantContents compares all that a node holds with what the release held at a point.
func wantContents(t *testing.T, n *harness.Node, released string, point int) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(released, contentsFile(point)))
	must(t, err)
	wantLines(t, fmt.Sprint("point ", point), contents(t, n), slices.Collect(strings.Lines(string(text))))
}

func wantLines(t *testing.T, what string, got, want []string) {
	t.Helper()
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("%s lacks %s", what, line)
		}
	}
	for _, line := range got {
		if !slices.Contains(want, line) {
			t.Errorf("%s should not have %s", what, line)
		}
	}
}

// usersFile has the stored users of a release that has any.
const usersFile = "users.txt"

func storedUsers(t *testing.T, n *harness.Node) string {
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	var list string
	for _, line := range texts(ask(t, conn, "ACL", "LIST")) {
		if !strings.HasPrefix(line, "user default ") {
			list += line + "\n"
		}
	}
	return list
}

func wantUsers(t *testing.T, n *harness.Node, released string) {
	t.Helper()
	want, _ := os.ReadFile(filepath.Join(released, usersFile))
	if got := storedUsers(t, n); got != string(want) {
		t.Errorf("the stored users are\n%swant\n%s", got, want)
	}
}

// cachesFile has the caches of a release that has any.
const cachesFile = "caches.txt"

func storedCaches(t *testing.T, n *harness.Node) (list string) {
	var caches []adminapi.Cache
	must(t, n.Get(t.Context(), adminapi.PathCaches, &caches))
	for _, c := range caches {
		list += fmt.Sprintf("database %d, size %d, volatile %t, used %d, evicted %d\n", c.DB, c.Size, c.Volatile, c.Used, c.Evicted)
	}
	return list
}

func wantCaches(t *testing.T, n *harness.Node, released string) {
	t.Helper()
	want, err := os.ReadFile(filepath.Join(released, cachesFile))
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	must(t, harness.Await(nodeBound, func(context.Context) error {
		if got := storedCaches(t, n); got != string(want) {
			return fmt.Errorf("the caches are\n%swant\n%s", got, want)
		}
		return nil
	}))
}

// contents returns a line for the functions and for each key, with its type, expiry and value.
// The lines are the same at every cluster version.
func contents(t *testing.T, n *harness.Node) []string {
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	v := clusterVersion(t, n)
	var functions any = []any{}
	if v >= version.V3 {
		functions = ask(t, conn, "FUNCTION", "LIST", "WITHCODE")
	}
	list := []string{fmt.Sprintln("functions", abridged(functions))}
	for db := range databasesAt(v) {
		ask(t, conn, "SELECT", fmt.Sprint(db))
		for _, key := range listKeys(t, conn, v) {
			kind := ask(t, conn, "TYPE", key)
			list = append(list, contentLine(db, key, kind, ask(t, conn, "PEXPIRETIME", key), readValue(t, conn, v, kind, key)))
		}
	}
	return list
}

func contentLine(db int, key string, kind, expiry, value any) string {
	return fmt.Sprintf("%d %q %s %d %s\n", db, key, kind, expiry, abridged(value))
}

func databasesAt(v version.Cluster) int {
	if v == version.V1 {
		return 1
	}
	return kv.DatabasesAt(v)
}

// listKeys returns the sorted keys of a database. The first release has only SCAN.
func listKeys(t *testing.T, conn *harness.Client, v version.Cluster) (keys []string) {
	if v > version.V1 {
		return slices.Sorted(slices.Values(texts(ask(t, conn, "KEYS", "*"))))
	}
	for cursor := "0"; ; {
		page := ask(t, conn, "SCAN", cursor).([]any)
		cursor = page[0].(string)
		keys = append(keys, texts(page[1])...)
		if cursor == "0" {
			slices.Sort(keys)
			return slices.Compact(keys)
		}
	}
}

func readValue(t *testing.T, conn *harness.Client, v version.Cluster, kind any, key string) any {
	switch kind {
	case "hash":
		fields := texts(ask(t, conn, "HKEYS", key))
		var expiries any = slices.Repeat([]any{int64(-1)}, len(fields))
		if v >= version.V4 {
			expiries = ask(t, conn, append([]string{"HPEXPIRETIME", key, "FIELDS", fmt.Sprint(len(fields))}, fields...)...)
		}
		return []any{ask(t, conn, "HGETALL", key), expiries}
	case "list":
		return ask(t, conn, "LRANGE", key, "0", "-1")
	case "set":
		return ask(t, conn, "SMEMBERS", key)
	case "zset":
		return ask(t, conn, "ZRANGE", key, "0", "-1", "WITHSCORES")
	case "stream":
		return ask(t, conn, "XINFO", "STREAM", key, "FULL", "COUNT", "0")
	}
	return ask(t, conn, "GET", key)
}

func texts(reply any) (list []string) {
	for _, item := range reply.([]any) {
		list = append(list, item.(string))
	}
	return list
}

// abridged returns the beginning of a reply, and a sum of all of it.
func abridged(reply any) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", reply))
	return fmt.Sprintf("%.24q %x", fmt.Sprint(reply), sum[:8])
}
