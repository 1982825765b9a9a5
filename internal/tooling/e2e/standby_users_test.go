//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

func TestStandbyFollowsTheUsers(t *testing.T) {
	t.Parallel()
	users := func(admin, app string) string {
		return fmt.Sprintf("[[users]]\nname = 'ops'\naccess = 'admin'\npasswords = [%q]\n[[users]]\nname = 'app'\naccess = 'write'\nstored = true\npasswords = [%q]\n", admin, app)
	}
	site := func(app string) *harness.Node {
		c := newCluster(t, harness.Settings{Shards: 8, CtrlerReplicas: 1, GroupReplicas: 1, Password: sitePassword},
			harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}, Extra: users("hunter1", app)})
		must(t, c.Start())
		must(t, c.AwaitServing(3*formBound))
		return c.Nodes[0]
	}
	east, west := site("east-secret"), site("west-secret")
	repliesTo(t, east, "AUTH ops hunter1", "SET key v", "ACL SETUSER gone on >secret ~* +@all", "ACL SETUSER kept on >secret ~* +@all")
	dir, westFollower := startStandbyOf(t, east, west)
	awaitKeys := func(user, password string, want int) {
		t.Helper()
		must(t, harness.Await(time.Minute, func(ctx context.Context) error {
			req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+west.HTTP+"/v1/keys?pattern=*", nil)
			req.SetBasicAuth(user, password)
			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			if resp.StatusCode != want {
				return fmt.Errorf("%s gets %s, want %d", user, resp.Status, want)
			}
			return nil
		}))
	}
	awaitKeys("gone", "secret", http.StatusOK)
	awaitKeys("app", "east-secret", http.StatusOK)
	awaitKeys("app", "west-secret", http.StatusUnauthorized)
	repliesTo(t, east, "AUTH ops hunter1", "ACL DELUSER gone app")
	awaitKeys("gone", "secret", http.StatusUnauthorized)
	awaitKeys("app", "east-secret", http.StatusUnauthorized)

	const warning = "other users"
	awaitAgreement := func() {
		t.Helper()
		for _, n := range []*harness.Node{east, west} {
			must(t, harness.Await(time.Minute, func(ctx context.Context) error {
				if s, err := n.Status(ctx); err != nil || strings.Contains(fmt.Sprint(s.Warnings), warning) {
					return fmt.Errorf("%q, %v", s.Warnings, err)
				}
				return nil
			}))
		}
	}
	change := func(n *harness.Node, password string) {
		n.Extra = users(password, "unused")
		must(t, n.Reload())
	}
	awaitAgreement()
	for _, n := range []*harness.Node{west, east} {
		change(n, "hunter2")
		awaitStandbyProblem(t, east, warning)
		awaitStandbyProblem(t, west, warning)
		wantStandby(t, east, 1, "--force", "demote")
		repliesTo(t, east, "AUTH "+sitePassword, "SET still open")
		change(n, "hunter1")
		awaitAgreement()
	}
	must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if data, _ := os.ReadFile(path); strings.Contains(string(data), "hunter") {
			t.Errorf("%s has a password", path)
		}
		return nil
	}))

	plain := filepath.Join(t.TempDir(), "backup")
	wantBackup(t, east, 0, "", "create", plain)
	if manifest, err := os.ReadFile(filepath.Join(plain, "manifest.json")); err != nil || strings.Contains(string(manifest), "file_users") {
		t.Errorf("a backup has the fingerprint: %v", err)
	}

	awaitKeys("kept", "secret", http.StatusOK)
	stopFollower(t, westFollower)
	awaitKeys("kept", "secret", http.StatusForbidden)
	change(east, "hunter2")
	awaitStandbyProblem(t, east, warning)
	wantStandby(t, east, 0, "is a standby at", "demote", "--force")
}
