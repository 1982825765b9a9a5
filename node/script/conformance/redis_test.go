//go:build redis

package conformance

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// startRedis returns a function that runs scripts on a new server, like evaluate.
func startRedis(t *testing.T) func(sources ...string) []any {
	dir, err := os.MkdirTemp("", "redis") // t.TempDir is too long for a socket's path
	if err != nil {
		t.Fatal(err)
	}
	socket := filepath.Join(dir, "socket")
	cmd := exec.CommandContext(t.Context(), cmp.Or(os.Getenv("SHARDKV_REDIS_SERVER"), "redis-server"),
		"--port", "0", "--unixsocket", socket, "--save", "", "--dir", dir, "--locale-collate", "C")
	t.Cleanup(func() { cmd.Wait(); os.RemoveAll(dir) })
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v; set SHARDKV_REDIS_SERVER to the path of a redis-server 7.2", err)
	}
	c := goredis.NewClient(&goredis.Options{Network: "unix", Addr: socket, Protocol: 2, ReadTimeout: -1, WriteTimeout: -1, MaxRetries: -1})
	t.Cleanup(func() { c.Close() })
	for deadline := time.Now().Add(30 * time.Second); c.Ping(t.Context()).Err() != nil; <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("Redis did not start")
		}
	}
	return func(sources ...string) (replies []any) {
		pipe := c.Pipeline()
		pipe.ScriptFlush(t.Context())
		for _, source := range sources {
			pipe.Eval(t.Context(), source, nil)
		}
		cmds, _ := pipe.Exec(t.Context())
		for _, cmd := range cmds[1:] {
			reply, err := cmd.(*goredis.Cmd).Result()
			if _, answered := errors.AsType[goredis.Error](err); err != nil && !answered {
				t.Fatal(err)
			} else if err != nil && err != goredis.Nil {
				reply = err
			}
			replies = append(replies, reply)
		}
		return replies
	}
}

// With -rewrite, this test records Redis's results.
func TestScriptsOnRedis(t *testing.T) {
	redis := startRedis(t)
	replay(t, func(source string) any { return redis(source)[0] })
}

func setting(t *testing.T, name, absent string) uint64 {
	n, err := strconv.ParseUint(cmp.Or(os.Getenv(name), absent), 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

func TestGeneratedProgramsAgainstRedis(t *testing.T) {
	redis, g, prelude := startRedis(t), readGrammar(t), readFile(t, "testdata/prelude.lua")
	first, programs := setting(t, "SHARDKV_SEED", "0"), setting(t, "SHARDKV_LUA_PROGRAMS", "2000")
	const batch, maxDifferent = 100, 20
	defer debug.SetGCPercent(debug.SetGCPercent(1000)) // the heap is tiny
	compared, different, finished := 0, 0, 0
	for start := first; start < first+programs && different < maxDifferent; start += batch {
		var sources []string
		for seed := start; seed < min(start+batch, first+programs); seed++ {
			// After an error, what the program has emitted is still compared.
			sources = append(sources, prelude+"local ok, result = try(function(...) "+g.program(seed)+"\nend) return ok and result or {out}")
		}
		for i, want := range redis(sources...) {
			got := evaluate(t, sources[i])
			if compared++; programs == 1 {
				t.Logf("%s\ngot  %v\nwant %v", sources[i], got, want)
			}
			if items, _ := want.([]any); len(items) > 1 {
				finished++
			}
			if got, want := render(got), render(want); got != want {
				different++
				t.Errorf("SHARDKV_SEED=%d SHARDKV_LUA_PROGRAMS=1 differs:\n%s", start+uint64(i), firstDifference(got, want))
			}
		}
	}
	t.Logf("%d programs, %d of which ran to their end; %d differ", compared, finished, different)
}

func TestLengthsAgainstRedis(t *testing.T) {
	redis := startRedis(t)
	// The collector marks deleted string keys as dead, at moments that depend on earlier scripts.
	onRedis := func(seed uint64) any { return redis("collectgarbage('stop') " + lengthProgram(seed))[0] }
	first, programs := setting(t, "SHARDKV_SEED", "0"), setting(t, "SHARDKV_LUA_PROGRAMS", "2000")
	for seed := first; seed < first+programs; seed++ {
		got, want := render(evaluate(t, lengthProgram(seed))), render(onRedis(seed))
		if got != want {
			t.Fatalf("SHARDKV_SEED=%d differs:\n%s\n%s", seed, lengthProgram(seed), firstDifference(got, want))
		}
	}
	if got := sumOfPrograms(t, onRedis); got != lengthSum {
		t.Errorf("Redis's sum is %s, want %s", got, lengthSum)
	}
}

func firstDifference(got, want string) string {
	i := 0
	for i < min(len(got), len(want)) && got[i] == want[i] {
		i++
	}
	around := func(s string) string { return s[max(0, i-70):min(len(s), i+70)] }
	return strings.Join([]string{"got  " + around(got), "want " + around(want)}, "\n")
}
