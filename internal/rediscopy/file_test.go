//go:build redis

package rediscopy

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/kv"
)

// save returns the path of a server's dump.
func save(t *testing.T, c client) string {
	return filepath.Join(run(t, c, "save", "config get dir").([]any)[1].(string), "dump.rdb")
}

// noting returns options that keep the reasons of problems by key.
func noting(to Endpoint) (Options, map[string]string) {
	o, reasons := quietOptions(Endpoint{}, to), map[string]string{}
	o.Report = func(p Problem) { reasons[fmt.Sprintf("%.20s", p.Key)] = p.Reason }
	return o, reasons
}

func importFile(t *testing.T, path string, to Endpoint) (Result, map[string]string) {
	t.Helper()
	o, reasons := noting(to)
	o.Replace = true
	r, err := Files{Paths: []string{path}, DB: allDatabases}.Import(t.Context(), o)
	check(t, err)
	return r, reasons
}

func checkFile(t *testing.T, path string, to Endpoint) []string {
	t.Helper()
	o, reasons := noting(to)
	_, err := Files{Paths: []string{path}, DB: allDatabases}.Check(t.Context(), o)
	check(t, err)
	return slices.Sorted(maps.Keys(reasons))
}

func dumpAndRestore(t *testing.T, from, to client, names ...string) {
	t.Helper()
	for _, name := range names {
		at, err := expiry(from.do(t.Context(), from.askExpiry(name)...))
		check(t, err)
		if err := to.do(t.Context(), "restore", name, at, run(t, from, "dump "+name), "absttl").Err(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
}

func TestRandomKeysAgainstRedis(t *testing.T) {
	t.Parallel()
	_, to := startShardkv(t, false)
	for name, p := range map[string]program{"redis6": redis6Server, "redis7": redisServer, "redis8": redis8Server, "valkey": valkeyServer} {
		t.Run(name, func(t *testing.T) { testRandomKeys(t, p, to) })
	}
}

func testRandomKeys(t *testing.T, p program, to Endpoint) {
	from := p.start(t, "--maxmemory-policy", "allkeys-lru")
	src, dst := dial(t, from, 0), dial(t, to, 0)
	names := fillRandomly(t, src)
	file := save(t, src)
	if src.server.info["redis_version"] < "7.2" { // it cannot load shardkv's streams
		p = redis8Server
	}
	wantCopy := func(way string, to client) {
		t.Helper()
		t.Log(way)
		if found := differences(t, from, to.server.Endpoint); len(found) > 0 {
			t.Fatal(found)
		}
		if src.server.majorVersion() >= 7 { // an older one cannot tell expiry times
			wantEqual(t, src, to, names...)
		}
	}
	run(t, dst, "flushall")
	dumpAndRestore(t, src, dst, names...)
	wantCopy("by RESTORE", dst)

	other := p.start(t, "--sanitize-dump-payload", "yes")
	back := dial(t, other, 0)
	portable := slices.DeleteFunc(slices.Clone(names), func(name string) bool { // Valkey has its own format for these
		return p == valkeyServer && strings.HasPrefix(name, "timed")
	})
	dumpAndRestore(t, dst, back, portable...)
	wantEqual(t, dst, back, portable...)

	run(t, dst, "flushall")
	run(t, src, "xadd ambiguous 1-1 f "+largest[:16378]+" g v") // releases encode this size differently
	dumpAndRestore(t, src, dst, "ambiguous")
	_, err := Export(t.Context(), replacing(quietOptions(other, to)))
	check(t, err)
	wantEqual(t, dst, back, "ambiguous")
	run(t, src, "del ambiguous")

	run(t, dst, "flushall")
	importFile(t, file, to)
	wantCopy("by file", dst)
	if found := checkFile(t, file, to); len(found) > 0 {
		t.Error(found)
	}

	run(t, back, "flushall", "acl setuser default -restore")
	importFile(t, file, other)
	wantCopy("by file, without RESTORE", back)
}

func TestFieldTimesAgainstRedis(t *testing.T) {
	t.Parallel()
	from := redis8Server.start(t)
	_, to := startShardkv(t, false)
	src, dst := dial(t, from, 0), dial(t, to, 0)
	run(t, src, append(numbered(3000, "hset large %d "+largest[:100]), "hset small 1 v 2 v",
		"hexpire large 1000 fields 2 1 2999", "hexpire small 1000 fields 1 1")...)
	for _, rule := range []string{"+dump", "-dump"} {
		run(t, src, "acl setuser default "+rule)
		if r, skips, err := importAll(t.Context(), from, to); err != nil || len(skips)+len(r.Warnings) > 0 {
			t.Fatal(r, skips, err)
		}
		wantEqual(t, src, dst, "small", "large")
		run(t, dst, "hpersist small fields 1 1", "hexpire large 500 fields 1 7")
		if found := differences(t, from, to); len(found) != 2 {
			t.Errorf("got %q", found)
		}
	}
	run(t, dst, "hexpire small 500 fields 1 2")
	for _, p := range []program{redis8Server, valkeyServer, redisServer} {
		out := p.start(t)
		r, err := Export(t.Context(), quietOptions(out, to))
		if err != nil || r.Copied != 2 || slices.Contains(r.Warnings, warnFieldTTLs) != (p == redisServer) || r.Lossy != (p == redisServer) {
			t.Error(p, r, err)
		}
		c, err := Check(t.Context(), quietOptions(out, to))
		if err != nil || c.Different != 0 || slices.Contains(c.Warnings, warnUncomparedTTLs) != (p == redisServer) {
			t.Error(p, c, err)
		}
	}
	file, old := Files{Paths: []string{save(t, src)}, DB: allDatabases}, startRedis(t)
	importFile(t, file.Paths[0], old)
	if c, err := file.Check(t.Context(), quietOptions(from, old)); err != nil || !slices.Contains(c.Warnings, warnUncomparedTTLs) {
		t.Error(c, err)
	}
	file.DB = 99
	if r, err := file.Import(t.Context(), quietOptions(from, to)); err != nil || len(r.Warnings) != 1 {
		t.Error(r, err)
	}
}

func TestFileAgainstRedis(t *testing.T) {
	t.Parallel()
	from := redis8Server.start(t, "--databases", "256", "--rdbchecksum", "no", "--maxmemory-policy", "allkeys-lfu", "--enable-debug-command", "yes")
	_, to := startShardkv(t, false)
	src, dst := dial(t, from, 0), dial(t, to, 0)
	names := append(fill(t, src), "released")
	run(t, src, "debug set-active-expire 0", "set over v px 1", "hsetex fields px 1 fields 1 f v",
		"xadd released 1-1 f v", "xadd released idmp producer 1 * f v", "xgroup create released g 0",
		"xreadgroup group g c streams released >", "xnack released g fail ids 1 1-1",
		"vadd vectors values 2 1 2 e", "arinsert array a 1 1.5 "+largest[:99], "setrange big 67108864 x",
		"rpush long a "+strings.Repeat("x", kv.MaxLongValue+1), "set "+largest[:kv.MaxKey+1]+" v")
	run(t, dial(t, from, 254), "set near v")
	run(t, dial(t, from, 255), "set far v")
	loadLibrary(t, src, "a", "f")
	file := save(t, src)

	r, reasons := importFile(t, file, to)
	if r.Copied != int64(len(names)+1) || r.Vanished != 2 || r.Skipped != 6 || r.Libraries != 1 {
		t.Error(r, reasons)
	}
	skipped := map[string]string{"vectors": `"vectorset"`, "array": `"array"`, "big": "67108865", "long": "4000001", largest[:20]: "name", "far": "DB index"}
	for name, want := range skipped {
		if !strings.Contains(reasons[name], want) {
			t.Errorf("%s: got %q, want %q", name, reasons[name], want)
		}
	}
	if found := differences(t, from, to); len(found) > len(skipped)+1 || found["0/released"] != "" { // Redis still shows "fields"
		t.Errorf("%.100q", found)
	}
	wantEqual(t, src, dst, names[:len(names)-1]...)

	run(t, dst, "fcall f 0", "append string x", "hexpire hash 100 fields 1 f9", "sadd set more", "zincrby zset 1 m5", "lset list 9 x",
		"xack stream busy 9-1", "xgroup createconsumer trimmed g more", "expire wide 100", "del empty", "set extra v", "function flush")
	want := slices.AppendSeq(strings.Fields("string hash set zset list stream trimmed wide empty extra a"), maps.Keys(skipped))
	slices.Sort(want)
	if got := checkFile(t, file, to); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDamagedFileStoresNothingAgainstRedis(t *testing.T) {
	t.Parallel()
	src, to := redis8Server.startCluster(t, nil, nil)[0], startRedis(t)
	run(t, src, numbered(windowKeys+1000, "set {b}%d value")...)
	file := save(t, src)
	good, err := os.ReadFile(file)
	check(t, err)
	for want, bad := range map[string][]byte{
		"ends too early":    good[:len(good)-1],
		"checksum is wrong": bytes.Replace(good, []byte("value"), []byte("valve"), 1),
		"append-only":       append(slices.Clone(good), "*1\r\n"...),
		"not a dump":        nil,
	} {
		check(t, os.WriteFile(file, bad, 0o600))
		_, err := Files{Paths: []string{file}, DB: allDatabases}.Import(t.Context(), quietOptions(Endpoint{}, to))
		wantError(t, err, want)
	}
	if n := run(t, dial(t, to, 0), "dbsize"); n != int64(0) {
		t.Errorf("%v keys were stored", n)
	}
	if r, _ := importFile(t, save(t, src), to); r.Copied != windowKeys+1000 {
		t.Error(r)
	}
}

func TestFunctionDumpAgainstRedis(t *testing.T) {
	t.Parallel()
	_, to := startShardkv(t, false)
	dst := dial(t, to, 0)
	for i, p := range []program{redisServer, redis8Server, valkeyServer} {
		src, name := dial(t, p.start(t), 0), fmt.Sprint("f", i)
		loadLibrary(t, src, name, name)
		check(t, dst.do(t.Context(), "function", "restore", run(t, src, "function dump")).Err())
		check(t, src.do(t.Context(), "function", "restore", run(t, dst, "function dump"), "flush").Err())
		run(t, dst, "fcall f0 0", "fcall "+name+" 0")
		run(t, src, "fcall f0 0", "fcall "+name+" 0")
	}
}
