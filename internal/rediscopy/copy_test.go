//go:build redis

package rediscopy

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/kv"

	"github.com/redis/go-redis/v9"
)

var largest = strings.Repeat("x", kv.MaxValue)

// fill writes every type, in sizes that take several pieces, and returns the keys.
func fill(t *testing.T, c client) []string {
	run(t, c, slices.Concat(
		numbered(700, "hset hash f%d v%[1]d"), numbered(700, "sadd set m%d"), numbered(700, "zadd zset 0.%d m%[1]d"),
		numbered(2*pageSize, "rpush list %d"), numbered(700, "xadd stream %d-1 z 1 a 2 z 3"),
		numbered(5, "rpush wide %d"+largest[1:]), numbered(3, "xadd trimmed %d-0 f v"),
	)...)
	run(t, c, "set string \x00\xff ex 1000", "set  empty-key", "expire list 1000", "zadd zset inf top -inf bottom",
		"xgroup create stream busy 0", "xgroup create stream idle $", "xgroup createconsumer stream idle nobody",
		"xgroup create empty import 0 mkstream", "xgroup create trimmed g 0", "xadd drained maxlen 0 9-9 f v")
	check(t, c.XReadGroup(t.Context(), &redis.XReadGroupArgs{Group: "busy", Consumer: "c", Streams: []string{"stream", ">"}, Block: -1}).Err())
	run(t, c, "xack stream busy 2-1", "xclaim stream busy d 0 3-1 idle 9000000 retrycount 7", "xdel stream 1-1 300-1 700-1",
		"xclaim trimmed g c 0 1-0 3-0 force", "xtrim trimmed maxlen 1")
	return []string{"", "string", "hash", "set", "zset", "list", "wide", "stream", "trimmed", "empty", "drained"}
}

func TestAllTypesAgainstRedis(t *testing.T) { onBoth(t, testAllTypes) }

func testAllTypes(t *testing.T, p program) {
	from := p.start(t)
	_, to := startShardkv(t, false)
	names := fill(t, dial(t, from, 0))
	run(t, dial(t, from, 15), "set string other", "rpush list a")
	run(t, dial(t, to, 0), "set hash old ex 100", "set kept 1")
	for range 2 { // the second import must not double anything
		r, skips, err := importAll(t.Context(), from, to)
		if err != nil || len(skips) > 0 || r.Copied != int64(len(names)+2) || len(r.Warnings) > 0 {
			t.Fatal(r, skips, err)
		}
		wantEqual(t, dial(t, from, 0), dial(t, to, 0), names...)
		wantEqual(t, dial(t, from, 15), dial(t, to, 15), "string", "list")
	}
	run(t, dial(t, to, 0), "get kept")
}

func TestClusterAgainstRedis(t *testing.T) { onBoth(t, testCluster) }

func testCluster(t *testing.T, p program) {
	from, to := p.startCluster(t, nil, nil)[0].server.Endpoint, p.startCluster(t, nil, nil)[0].server.Endpoint
	names := fill(t, dial(t, from, 0))
	r, skips, err := importAll(t.Context(), from, to)
	if err != nil || len(skips) > 0 || r.Copied != int64(len(names)) {
		t.Fatal(r, skips, err)
	}
	wantEqual(t, dial(t, from, 0), dial(t, to, 0), names...)
}

func TestSkippedKeysAgainstRedis(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, "--databases", "17"), startRedis(t, "--rename-command", "xsetid", "", "--rename-command", "restore", "")
	run(t, dial(t, from, 0), append(numbered(700, "rpush list %d"), "rpush list "+strings.Repeat("x", kv.MaxLongValue+1),
		"setrange big 67108864 x", "set fits "+largest, "set "+largest[:kv.MaxKey+1]+" v", "xadd stream 1-1 f v")...)
	run(t, dial(t, from, 16), "set far v")
	r, skips, err := importAll(t.Context(), from, to)
	if err != nil || r.Copied != 1 || r.Skipped != 5 || skips[4].Key != "far" || skips[4].DB != 16 {
		t.Fatal(r, err)
	}
	if left := dial(t, to, 0).Keys(t.Context(), "*").Val(); !slices.Equal(left, []string{"fits"}) {
		t.Errorf("the destination holds %q", left)
	}
}

func TestFortySitesAgainstRedis(t *testing.T) {
	t.Parallel()
	from, back := startRedis(t, "--databases", "40"), startRedis(t, "--databases", "40")
	_, to := startShardkv(t, false)
	for db := range 40 {
		run(t, dial(t, from, db), fmt.Sprint("set site ", db))
	}
	if r, skips, err := importAll(t.Context(), from, to); err != nil || r.Copied != 40 {
		t.Fatal(r, skips, err)
	}
	if r, err := Export(t.Context(), quietOptions(back, to)); err != nil || r.Copied != 40 {
		t.Fatal(r, err)
	}
	for db := range 40 {
		wantEqual(t, dial(t, from, db), dial(t, back, db), "site")
	}
}

// afterPush is a hook that runs once, after the first command that adds elements.
type afterPush struct{ then func(push redis.Cmder) }

func (*afterPush) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (*afterPush) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }
func (h *afterPush) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		err := next(ctx, cmds)
		if slices.Contains([]string{"rpush", "hset", "sadd", "zadd", "xadd"}, cmds[0].Name()) && h.then != nil {
			h.then(cmds[0])
			h.then = nil
		}
		return err
	}
}

func TestDisturbedCopyAgainstRedis(t *testing.T) {
	t.Parallel()
	c := startCopier(t)
	run(t, c.src, "acl setuser default -dump")
	hook := new(afterPush)
	c.dst.AddHook(hook)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	for _, fault := range []struct {
		name string
		then func(redis.Cmder)
		want error
	}{
		{"reply-lost", func(push redis.Cmder) { push.SetErr(errors.New("lost")) }, nil},
		{"resent", func(push redis.Cmder) { c.dst.Do(ctx, push.Args()...) }, nil},
		{"popped", func(redis.Cmder) { c.src.LPop(ctx, "popped") }, nil},
		{"retyped", func(redis.Cmder) { c.src.Set(ctx, "retyped", "v", 0) }, nil},
		{"deleted", func(redis.Cmder) { c.src.Del(ctx, "deleted") }, errGone},
		{"interrupted", func(redis.Cmder) { interrupt() }, context.Canceled},
	} {
		run(t, c.src, numbered(700, "rpush "+fault.name+" %d")...)
		hook.then = fault.then
		switch err := c.copyBatch(ctx, []string{fault.name})[0].err; {
		case !errors.Is(err, fault.want) || hook.then != nil:
			t.Errorf("%s: got %v, want %v", fault.name, err, fault.want)
		case err == nil:
			wantEqual(t, c.src, c.dst, fault.name)
		case run(t, c.dst, "type "+fault.name) != "none":
			t.Errorf("%s: a part is left", fault.name)
		}
	}
}

func TestRelativeTTLAgainstRedis(t *testing.T) {
	t.Parallel()
	c := startCopier(t)
	c.src.server.info["redis_version"] = "6.2.0"
	run(t, c.src, "set k v ex 36000")
	check(t, c.copyBatch(t.Context(), []string{"k"})[0].err)
	if ttl := c.dst.TTL(t.Context(), "k").Val(); ttl.Round(time.Hour) != 10*time.Hour {
		t.Errorf("got %v", ttl)
	}
}

func TestCommandAgainstRedis(t *testing.T) {
	t.Run("forward", func(t *testing.T) { testCommand(t, false) })
	t.Run("redirect", func(t *testing.T) { testCommand(t, true) })
}

func testCommand(t *testing.T, redirect bool) {
	node, to := startShardkv(t, redirect)
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	cli := func(status int, want string, args ...string) {
		t.Helper()
		stdout, stderr, got := node.CLI(bound, args...)
		if all := stdout + stderr; got != status || !strings.Contains(all, want) || strings.Contains(all, "sesame") || strings.Contains(all, "\x1b") {
			t.Fatalf("%v: status %d, %q; want %d, %q", args, got, all, status, want)
		}
	}
	dir, port := t.TempDir(), freePort(t)
	cli(0, "", "tls", "init", dir)
	cli(0, "", "tls", "issue", dir, "r", "--host", "127.0.0.1")
	ca, cert, key := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "r.pem"), filepath.Join(dir, "r-key.pem")
	from := startRedis(t, "--tls-port", port, "--tls-ca-cert-file", ca, "--tls-cert-file", cert, "--tls-key-file", key)
	plain, secure := "redis://:sesame@"+from.Addr, "rediss://default:sesame@127.0.0.1:"+port
	src := dial(t, from, 0)
	run(t, src, append(numbered(2500, "set k%d v%[1]d ex 1000"), "set fits "+largest, "set blank ")...)

	cli(0, "2,502 copied, 0 skipped", "import", secure, "--source-ca", ca, "--source-cert", cert, "--source-key", key)
	wantEqual(t, src, dial(t, to, 0), append(numbered(100, "k%d"), "fits", "blank")...)
	cli(1, "unknown authority", "import", secure)
	cli(1, "WRONGPASS", "import", "redis://:sesame2@"+from.Addr)
	cli(1, "NOAUTH", "import", "redis://"+from.Addr)
	cli(1, "is a shardkv node", "import", "redis://:other@"+to.Addr)
	run(t, src, "acl setuser blind on >sesame ~* +@all -info")
	cli(1, "+info", "import", "redis://blind:sesame@"+from.Addr)
	file := save(t, src)
	run(t, dial(t, to, 0), "set k1 live")
	cli(1, "give --replace", "import", plain)
	cli(1, "give --replace", "import", file)
	wantValues(t, dial(t, to, 0), 1, "live")
	cli(2, "--follow refuses --replace", "import", "--follow", "--replace", plain)
	cli(2, "--exclude: want a pattern", "import", "--exclude", "", plain)
	cli(0, "9 copied", "import", "--replace", "--match", "k[1,2]", "--match", "k1?", "--exclude", "k1[0-2]", plain)
	cli(0, "2,502 copied, 0 skipped", "import", "--replace", file)
	cli(0, "2,502 compared, 0 different", "import", "--check", file)
	cli(0, `{"copied":0,"skipped":0,"vanished":0,"warnings":["the file has no keys in database 3`, "import", file, "--db", "3", "-o", "json")
	cli(1, "no such file", "import", "dump.rdb")
	cli(1, "not a dump", "import", ca)
	cli(1, "a folder", "import", dir)
	cli(2, "--follow needs a server", "import", "--follow", file)
	cli(2, "end the URL with /DB", "import", plain, "--db", "3")
	cli(2, "rediss://", "import", plain, "--source-ca", ca)
	rest := `"warnings":["the nodes answer CLUSTER`
	if redirect {
		rest = `"skipped_keys":[]}`
	}
	cli(0, `{"copied":0,"skipped":0,"vanished":0,`+rest, "import", plain+"/3", "-o", "json")

	cli(0, "2,502 compared, 0 different", "import", "--check", plain)
	cli(1, "no record", "import", "--follow", plain)
	cli(2, "exclude", "import", "--follow", "--check", plain)
	cli(1, "--replace", "export", plain)
	run(t, src, "del k7")
	cli(1, `different: "k7" in database 0: only shardkv has it`, "import", "--check", plain)
	cli(1, `"different":1,"different_keys":[{"db":0,"key":"k7"`, "import", "--check", plain, "-o", "json")
	cli(0, "2,502 copied", "export", "--replace", secure, "--destination-ca", ca, "--destination-cert", cert, "--destination-key", key)
	run(t, src, "get k7")

	run(t, dial(t, to, 0), "hset h f v", "hexpire h 1000 fields 1 f")
	cli(1, "add --force", "export", "--replace", "--match", "h", plain)
	cli(0, "copied without it", "export", "--replace", "--match", "h", "--force", plain)

	run(t, src, "flushall", "setrange \x1b\xff 67108864 x")
	cli(1, `skipped "\x1b\xff" in database 0: its value has 67108865 bytes`, "import", "--replace", plain)
	t.Setenv("SHARDKV_SOURCE_PASSWORD", "sesame")
	cli(1, `"key_base64":"G/8="`, "import", "--replace", "redis://"+from.Addr, "-o", "json")
}

func TestExpiryHidesNoOtherDifferenceAgainstRedis(t *testing.T) {
	t.Parallel()
	c := startCopier(t)
	run(t, c.src, "set same v ex 1000", "set other v ex 1000")
	run(t, c.dst, "set same v ex 2000", "set other w ex 2000")
	keys, err := c.compareBatch(t.Context(), []string{"same", "other"})
	check(t, err)
	if keys[0].difference != "its expiry differs" || keys[1].difference != string(errDiffers) {
		t.Errorf("got %q and %q", keys[0].difference, keys[1].difference)
	}
}
