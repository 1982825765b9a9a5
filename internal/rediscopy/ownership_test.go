//go:build redis

package rediscopy

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

// awaitIdle returns the state file as a kill would leave it once the writers have stopped.
func awaitIdle(t *testing.T, state string) (data []byte) {
	t.Helper()
	check(t, harness.Await(bound, func(context.Context) error {
		if data, _ = os.ReadFile(state); !strings.Contains(string(data), `"idle":true`) {
			return errors.New("it is not idle")
		}
		return nil
	}))
	return data
}

// If this fails, Follow deletes the keys of clients that have moved in.
func TestFollowSparesClientsAgainstRedis(t *testing.T) {
	t.Parallel()
	from, state := startRedis(t), filepath.Join(t.TempDir(), "state")
	_, to := startShardkv(t, false)
	src, dst, all := dialNode(t, from), dial(t, to, 0), URL{from, allDatabases}
	begin := func() *following {
		run(t, dst, "flushall")
		run(t, src, "set copied v")
		f := startFollow(t, all, to, state)
		f.awaitRound()
		return f
	}
	wantRefused := func(f *following) {
		t.Helper()
		_, err := f.stop()
		wantError(t, err, "other writes")
		run(t, dst, "get own")
	}

	// It was killed.
	f := begin()
	killed := awaitIdle(t, state)
	f.finish()
	check(t, os.WriteFile(state, killed, 0o600))
	run(t, dst, "set own v")
	wantRefused(startFollow(t, all, to, state))

	// It gave up on a source that still took writes.
	stop := keepWriting(t, src)
	if _, err := begin().stop(); !errors.Is(err, errBehind) {
		t.Fatalf("with a writer: got %v", err)
	}
	stop()
	run(t, dst, "set own v")
	wantRefused(startFollow(t, all, to, state))

	// It was left running, and the old Redis is cleared.
	f = begin()
	awaitIdle(t, state)
	run(t, dst, "set own v")
	run(t, src, "flushall")
	wantRefused(f)
	run(t, dst, "get copied")

	// It does not call a copy exact that others have changed.
	f = begin()
	awaitIdle(t, state)
	run(t, dst, "set own v")
	if r := f.finish(); !slices.Contains(r.Warnings, warnOtherWriter) {
		t.Error(r)
	}
	f = begin()
	run(t, dst, "flushall")
	f.finish()
	wantNoDifference(t, from, to)
}

func TestExportHidesNoKeysAgainstRedis(t *testing.T) {
	t.Parallel()
	const users = `
[[users]]
name = "all"
passwords = ["p"]
access = "write"
[[users]]
name = "some"
passwords = ["p"]
access = "read"
keys = ["app:*"]
`
	c, err := harness.New(t.TempDir(), harness.Settings{Shards: 8, CtrlerReplicas: 1, GroupReplicas: 1, Password: "other"},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}, Extra: users},
		harness.Spec{Name: "b", Extra: users, Env: []string{"SHARDKV_CLIENT_REDIRECT=true"}})
	check(t, err)
	t.Cleanup(func() { c.Close() })
	check(t, c.Start())
	check(t, c.AwaitServing(bound))
	to := startRedis(t)
	as := func(node int, user string) Endpoint {
		return Endpoint{Addr: c.Nodes[node].Client, User: user, Password: "p"}
	}
	export := func(from Endpoint) (Result, error) {
		return Export(t.Context(), Options{URL{to, allDatabases}, from, func(_, _ int64) {}, func(p Problem) { t.Error(p) }, false}, true)
	}
	run(t, dial(t, as(0, "all"), 3), "set app:1 v", "set other v")
	if r, err := export(as(0, "some")); err != nil || r.Copied != 1 || !slices.Equal(r.Warnings, []string{warnKeyPatterns}) {
		t.Error(r, err)
	}
	await(t, dialNode(t, as(1, "all")), "info keyspace", "db3:")
	_, err = export(as(1, "all"))
	wantError(t, err, "database 3 has keys")
}
