//go:build redis

package rediscopy

import (
	"fmt"
	"path/filepath"
	"testing"
)

func loadLibrary(t *testing.T, c client, name, function string) {
	t.Helper()
	code := fmt.Sprintf("#!lua name=%s\nredis.register_function('%s', function() return '%[1]s' end)", name, function)
	check(t, c.do(t.Context(), "function", "load", "replace", code).Err())
}

func TestLibrariesAgainstRedis(t *testing.T) {
	t.Parallel()
	from := startRedis(t)
	_, to := startShardkv(t, false)
	src, dst := dial(t, from, 0), dial(t, to, 0)
	wantCall := func(c client, function, want string) {
		t.Helper()
		if got := run(t, c, "fcall "+function+" 0"); got != want {
			t.Errorf("%s returns %v, want %s", function, got, want)
		}
	}
	var problems []Problem
	options := func(redis Endpoint) Options {
		return Options{Redis: URL{redis, allDatabases}, Shardkv: to, Progress: func(_, _ int64) {}, Report: func(p Problem) { problems = append(problems, p) }}
	}

	loadLibrary(t, src, "a", "f")
	loadLibrary(t, src, "b", "g")
	loadLibrary(t, dst, "b", "f") // holds the name that a needs
	if r, err := Check(t.Context(), options(from)); err != nil || r.DifferentLibraries != 2 {
		t.Fatal(r, problems, err)
	}
	if r, err := Import(t.Context(), options(from)); err != nil || r.SkippedLibraries != 2 {
		t.Fatal(r, problems, err)
	}
	wantCall(dst, "f", "b")
	if r, err := Import(t.Context(), replacing(options(from))); err != nil || r.Libraries != 2 || r.SkippedLibraries != 0 {
		t.Fatal(r, problems, err)
	}
	wantCall(dst, "f", "a")

	f := startFollow(t, URL{from, allDatabases}, to, filepath.Join(t.TempDir(), "state"))
	f.awaitRound()
	run(t, src, "function delete b")
	loadLibrary(t, src, "c", "g")
	if r := f.finish(); r.Libraries != 2 || len(r.Warnings) > 0 {
		t.Fatal(r)
	}
	wantCall(dst, "g", "c")
	wantNoDifference(t, from, to)

	nodes := redisServer.startCluster(t, nil, nil)
	loadLibrary(t, nodes[1], "a", "own")
	for replace, skipped := range []int{1, 0} {
		o := options(nodes[0].server.Endpoint)
		o.Replace = replace == 1
		if r, err := Export(t.Context(), o); err != nil || r.SkippedLibraries != skipped {
			t.Fatal(r, problems, err)
		}
	}
	for _, node := range nodes {
		wantCall(node, "f", "a")
	}
}
