//go:build redis

package rediscopy

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"shardkv/internal/tooling/harness"
)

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
		wantError(t, f.awaitEnd(), "another client has written")
		run(t, dst, "get own")
	}

	// It was killed while it wrote. Only its own writes have come since it last saved the file.
	f := begin()
	killed, err := os.ReadFile(state)
	check(t, err)
	run(t, src, "set copied again")
	f.finish()
	check(t, os.WriteFile(state, killed, 0o600))
	startFollow(t, all, to, state).finish()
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

	// It was left running, and the old Redis is cleared, or a key changes there.
	for _, change := range []string{"flushall", "del copied"} {
		f = begin()
		run(t, dst, "set own v")
		run(t, src, change)
		wantRefused(f)
		run(t, dst, "get copied")
	}

	// Into an emptied cluster it copies again.
	f = begin()
	run(t, dst, "flushall")
	f.finish()
	wantNoDifference(t, from, to)
}

// If this fails, an import that is run again takes live keys back to old values.
func TestImportSparesClientsAgainstRedis(t *testing.T) {
	t.Parallel()
	const standalone = "SHARDKV_CLIENT_STANDALONE=true" // CLUSTER NODES does not name the other node.
	c, err := harness.New(t.TempDir(), harness.Settings{Shards: 8, CtrlerReplicas: 1, GroupReplicas: 1},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}, Env: []string{standalone}}, harness.Spec{Name: "b", Env: []string{standalone}})
	check(t, err)
	t.Cleanup(func() { c.Close() })
	check(t, c.Start())
	check(t, c.AwaitServing(bound))
	from, to := startRedis(t), Endpoint{Addr: c.Nodes[0].Client}
	src, dst, elsewhere := dial(t, from, 0), dial(t, to, 0), dialNode(t, Endpoint{Addr: c.Nodes[1].Client})
	await(t, dst, "info writes", c.Nodes[1].Client)
	o := quietOptions(from, to)
	o.StateFile = filepath.Join(t.TempDir(), "state")
	interrupt := func() {
		run(t, src, numbered(20_000, "set k%d old")...)
		run(t, dst, "flushdb")
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		o := o
		o.Progress = func(_, _ int64) { cancel() }
		_, err := Import(ctx, o)
		wantError(t, err, "incomplete")
	}
	wantRefused := func(want error) {
		t.Helper()
		if r, err := Import(t.Context(), o); !errors.Is(err, want) || r.Copied+r.Deleted > 0 {
			t.Fatalf("got %v, %v; want %v", r, err, want)
		}
	}

	// It resumes, and drops what the source has deleted since. Another database does not matter.
	run(t, dial(t, to, 5), "set other v")
	interrupt()
	run(t, dial(t, to, 5), "set other w")
	run(t, src, "del "+run(t, dst, "randomkey").(string))
	if r, err := Import(t.Context(), o); err != nil || r.Deleted != 1 || len(r.Warnings) > 0 {
		t.Fatal(r, err)
	}
	if keys, other := run(t, dst, "dbsize"), run(t, dial(t, to, 5), "get other"); keys != int64(19_999) || other != "w" {
		t.Errorf("%v keys, and the other is %v", keys, other)
	}

	// A finished copy is not resumed.
	wantRefused(errNoRecord)

	interrupt()
	run(t, elsewhere, "set k1 live")
	wantRefused(errOtherWriter)

	// The node has forgotten that write.
	c.Nodes[1].Kill()
	check(t, c.Nodes[1].Start())
	await(t, elsewhere, "get k1", "live")
	wantRefused(errUnsure)
	wantValues(t, dst, 1, "live")

	_, err = Import(t.Context(), replacing(o))
	check(t, err)
	wantValues(t, dst, 20_000, "old")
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
		return Export(t.Context(), Options{Redis: URL{to, allDatabases}, Shardkv: from, Progress: func(_, _ int64) {}, Report: func(p Problem) { t.Error(p) }, Replace: true})
	}
	run(t, dial(t, as(0, "all"), 3), "set app:1 v", "set other v")
	if r, err := export(as(0, "some")); err != nil || r.Copied != 1 || !slices.Equal(r.Warnings, []string{warnKeyPatterns}) {
		t.Error(r, err)
	}
	await(t, dialNode(t, as(1, "all")), "info keyspace", "db3:")
	_, err = export(as(1, "all"))
	wantError(t, err, "database 3 has keys")
}
