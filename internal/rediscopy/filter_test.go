//go:build redis

package rediscopy

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/base/glob"
)

func wantKeys(t *testing.T, c client, want ...string) {
	t.Helper()
	if got := slices.Sorted(slices.Values(c.Keys(t.Context(), "*").Val())); !slices.Equal(got, want) {
		t.Errorf("got the keys %q, want %q", got, want)
	}
}

func TestFilterAgainstRedis(t *testing.T) {
	t.Parallel()
	from, back := startRedis(t), startRedis(t)
	_, to := startShardkv(t, false)
	src, dst := dial(t, from, 0), dial(t, to, 0)
	run(t, src, "set a,b v", "set user:1 v", "set user:tmp v", "set session:1 v")
	run(t, dial(t, from, 1), "set session:2 v")
	run(t, dial(t, to, 1), "set session:2 own") // Nothing would be written to this database.
	o := quietOptions(from, to)
	o.Filter = glob.Filter{Match: []string{"user:*", "a,b"}, Exclude: []string{"*:tmp"}}
	file := Files{Paths: []string{save(t, src)}, DB: allDatabases}

	r, err := Import(t.Context(), o)
	if err != nil || r.Copied != 2 {
		t.Fatal(r, err)
	}
	wantKeys(t, dst, "a,b", "user:1")
	run(t, dst, "flushdb")
	_, err = file.Import(t.Context(), o)
	check(t, err)
	wantKeys(t, dst, "a,b", "user:1")

	run(t, dst, "set session:own v", "set user:tmp other")
	if c, err := Check(t.Context(), o); err != nil || c.Compared != 2 || c.Different != 0 {
		t.Error(c, err)
	}
	if c, err := file.Check(t.Context(), o); err != nil || c.Compared != 2 || c.Different != 0 {
		t.Error(c, err)
	}
	o.Redis.Endpoint = back
	_, err = Export(t.Context(), o)
	check(t, err)
	wantKeys(t, dial(t, back, 0), "a,b", "user:1")
	wantKeys(t, dial(t, back, 1))
}

func TestFollowFilterAgainstRedis(t *testing.T) {
	t.Parallel()
	from := startRedis(t)
	_, to := startShardkv(t, false)
	src, dst := dial(t, from, 0), dial(t, to, 0)
	o := quietOptions(from, to)
	o.Filter = glob.Filter{Match: []string{"user:*", "session:*"}, Exclude: []string{"session:*"}}
	run(t, src, "set user:1 v", "set session:1 v", "set session:2 v")
	defer keepWriting(t, src)() // These keys do not keep it from catching up.
	o.StateFile = filepath.Join(t.TempDir(), "state")
	run(t, dst, "set session:0 own")
	f := startFollowing(t, o)
	f.awaitRound()
	run(t, dst, "set session:1 own", "eval return(redis.call('set',KEYS[1],'new')) 1 session:1")
	run(t, src, "del user:1 session:1", "set user:2 v", "set session:3 v")
	if r := f.finish(); len(r.Warnings) > 0 {
		t.Error(r)
	}
	wantKeys(t, dst, "session:0", "session:1", "user:2")

	// It resumes after a write to a key that it leaves out, and stops at one to a key that it copies.
	run(t, dst, "del session:0")
	f = startFollowing(t, o)
	f.awaitRound()
	run(t, dst, "eval return(redis.call('set','user:2','live')) 0")
	run(t, src, "del user:2")
	wantError(t, f.awaitEnd(), "another client has written")
	wantError(t, startFollowing(t, o).awaitEnd(), "another client has written")
	wantKeys(t, dst, "session:1", "user:2")
}

func TestNotificationsAreNamedAgainstRedis(t *testing.T) {
	t.Parallel()
	from := startRedis(t, "--notify-keyspace-events", "Ex")
	_, to := startShardkv(t, false)
	r, err := Import(t.Context(), quietOptions(from, to))
	if err != nil || len(r.Warnings) != 1 || !strings.HasSuffix(r.Warnings[0], `CONFIG SET notify-keyspace-events "xE"`) {
		t.Fatal(r, err)
	}
	f := startFollowing(t, quietOptions(from, to))
	if f.finish(); !slices.Equal(f.warnings, r.Warnings) {
		t.Errorf("--follow began with %q", f.warnings)
	}
	run(t, dial(t, to, 0), "config set notify-keyspace-events Ex")
	if r, err := Import(t.Context(), quietOptions(from, to)); err != nil || len(r.Warnings) > 0 {
		t.Error(r, err)
	}
}
