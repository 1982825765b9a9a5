//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// If this fails, a restore hands keys that were safe to a cache, which evicts them.
func TestRestoreIntoACacheNeedsForce(t *testing.T) {
	t.Parallel()
	n, dir := emptyNode(t, 4, 1), t.TempDir()
	setCache(t, n, 1, 1<<20)
	setCache(t, n, 2, 1<<20, "--volatile")
	repliesTo(t, n, "SET order v", "SET session v EX 9000", "SELECT 1", "SET page v", "SELECT 2", "SET lock v")
	wantBackup(t, n, 0, "", "create", dir)
	restore := func(status int, text string, flags ...string) {
		t.Helper()
		repliesTo(t, n, "FLUSHALL")
		wantBackup(t, n, status, text, slices.Concat([]string{"restore", dir}, flags)...)
		if status != 0 {
			wantPrinted(t, n, "[0 OK 0 OK 0]", "DBSIZE", "SELECT 1", "DBSIZE", "SELECT 15", "DBSIZE")
		}
	}
	restore(0, "keys: 4,")
	restore(1, "database 1 is a cache", "--match", "*", "--db", "0", "--to-db", "1")
	restore(0, "restored: 2 ", "--match", "*", "--db", "0", "--to-db", "2")

	setCache(t, n, 0, 1<<20)
	restore(1, "database 0 is a cache")
	restore(1, "add --force", "--match", "order")
	restore(0, "add --force", "--match", "order", "--dry-run")
	restore(0, "restored: 1 ", "--match", "session")
	restore(0, "keys: 3,", "--exclude", "order")
	restore(0, "restored: 1 ", "--match", "order", "--force")
	restore(0, "keys: 4,", "--force")
	restore(0, "database 0 is now no cache", "--settings")

	setCache(t, n, 2, 1<<20, "--force")
	restore(1, "database 2 is a cache")
}

// If this fails, a restore writes, deletes or minds a key that its patterns leave out.
func TestRestoreLeavesOutExcludedKeys(t *testing.T) {
	t.Parallel()
	n, dir := emptyNode(t, 4, 1), t.TempDir()
	repliesTo(t, n, "MSET user:1 a user:admin a session:1 a token,1 a", "SELECT 3", "RPUSH session:2 a")
	wantBackup(t, n, 0, "", "create", dir)
	const all = "MGET user:1 user:admin session:1 token,1"
	full := []string{"restore", dir, "--exclude", "s*", "--exclude", "token,*"}

	repliesTo(t, n, "FLUSHALL", "MSET session:1 own other own")
	wantBackup(t, n, 1, "not empty", full...)
	repliesTo(t, n, "DEL other")
	wantBackup(t, n, 0, "keys: 2,", full...)
	wantPrinted(t, n, "[[a a own <nil>] OK 0 OK 0]", all, "SELECT 3", "DBSIZE", "SELECT 15", "DBSIZE")

	repliesTo(t, n, "MSET user:1 new user:admin new")
	wantBackup(t, n, 0, "matched: 2,", "restore", dir, "--replace", "--match", "user:*", "--match", "t*", "--exclude", "*admin")
	wantPrinted(t, n, "[[a new own a]]", all)

	wantBackup(t, n, 2, "--exclude: want a pattern", "restore", dir, "--exclude", "")
	wantBackup(t, n, 2, "leave out --exclude", "restore", dir, "--exclude", "a", "--functions")
	wantBackup(t, n, 2, "leave out --exclude", "restore", dir, "--exclude", "a", "--settings-only")
}

// If this fails, an import that resumes overwrites restored keys.
func TestRestoreCountsAsAWrite(t *testing.T) {
	t.Parallel()
	n, dir := emptyNode(t, 4, 1), t.TempDir()
	repliesTo(t, n, "SET k v")
	wantBackup(t, n, 0, "", "create", dir)
	for flags, want := range map[string]bool{"": true, "--match k": true, "--match k --dry-run": false} {
		repliesTo(t, n, "FLUSHALL")
		before := fmt.Sprint(repliesTo(t, n, "INFO writes"))
		wantBackup(t, n, 0, "", append([]string{"restore", dir}, strings.Fields(flags)...)...)
		if counted := fmt.Sprint(repliesTo(t, n, "INFO writes")) != before; counted != want {
			t.Errorf("with %q, counted is %v", flags, counted)
		}
	}
}
