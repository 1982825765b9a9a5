//go:build redis

package rediscopy

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"errors"

	"shardkv/internal/tooling/harness"
)

func TestFormsOfDumpsAgainstRedis(t *testing.T) {
	t.Parallel()
	src, to := dial(t, startRedis(t), 0), startRedis(t)
	dst, dir := dial(t, to, 0), t.TempDir()
	write := func(name string, data []byte) string {
		check(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
		return filepath.Join(dir, name)
	}
	dumpOf := func(name string) []byte {
		run(t, src, "flushall", "set "+name+" v", "rpush "+name+":list a b")
		data, err := os.ReadFile(save(t, src))
		check(t, err)
		return data
	}
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	_, err := w.Write(dumpOf("zipped"))
	check(t, err)
	check(t, w.Close())
	newer := dumpOf("newer")
	copy(newer, "REDIS0021")
	clear(newer[len(newer)-8:]) // no checksum
	object := dumpOf("object")
	base := write("appendonly.aof.2.base.rdb", dumpOf("base"))
	write("appendonly.aof.2.incr.aof", nil)
	files := Files{
		DB: allDatabases,
		Paths: []string{
			write("dump.rdb.gz", zipped.Bytes()), write("padded.rdb", slices.Concat(dumpOf("padded"), make([]byte, 3<<20))),
			write("newer.rdb", newer), "s3://dumps/dump.rdb", base,
		},
		Download: func(_ context.Context, _ string, w io.Writer) error {
			_, err := w.Write(object)
			return err
		},
	}
	o := quietOptions(Endpoint{}, to)
	r, err := files.Import(t.Context(), o)
	check(t, err)
	if r.Copied != 10 || len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0], "append-only") {
		t.Errorf("the import: %+v", r)
	}
	run(t, dst, "set extra v")
	if c, err := files.Check(t.Context(), o); c.Compared != 11 || c.Different != 1 {
		t.Errorf("the check of the union: %+v, %v", c, err)
	}

	run(t, dst, "flushall")
	write("appendonly.aof.2.incr.aof", []byte("*1\r\n"))
	for path, want := range map[string]string{
		base: "lacks the later writes in appendonly.aof.2.incr.aof",
		dir:  "is an append-only folder",
		write("cut.rdb.gz", zipped.Bytes()[:zipped.Len()-5]):                  "cannot be unpacked",
		write("more.rdb", slices.Concat(object, make([]byte, 99), []byte{1})): "data follows",
		write("zipmap.rdb", []byte("REDIS0003\x09\x01k\x01x\xff")):            "zipmap",
		write("future.rdb", []byte("REDIS0021\x28\x01k\x01x\xff")):            "type 40",
	} {
		_, err := Files{Paths: []string{files.Paths[0], path}, DB: allDatabases}.Import(t.Context(), o)
		if wantError(t, err, want); want != "data follows" && strings.Contains(fmt.Sprint(err), "damaged") {
			t.Errorf("%s is called damaged: %v", path, err)
		}
	}
	if n := run(t, dst, "dbsize"); n != int64(0) {
		t.Errorf("%v keys were stored", n)
	}
}

// The streams of Redis 6 have no counters, which Redis 7 estimates when it loads one.
func TestOldStreamsAgainstRedis(t *testing.T) {
	t.Parallel()
	old, control := dial(t, redis6Server.start(t), 0), dial(t, startRedis(t), 0)
	_, to := startShardkv(t, false)
	dst := dial(t, to, 0)
	run(t, old, "xadd s 1-1 f v", "xadd s 2-1 f v", "xadd s 3-1 f v", "xadd s 4-1 f v", "xadd s 5-1 f v", "xdel s 1-1 5-1",
		"xadd empty 1-1 f v", "xdel empty 1-1", "xgroup create empty before 0", "xgroup create empty behind 9")
	for _, id := range strings.Fields("0 1-1 2-1 3-1 4-1 5-1 9") {
		run(t, old, "xgroup create s at"+id+" "+id)
	}
	for _, name := range []string{"s", "empty"} {
		payload := run(t, old, "dump "+name)
		check(t, control.do(t.Context(), "restore", name, 0, payload).Err())
		check(t, dst.do(t.Context(), "restore", name, 0, payload).Err())
		if got, want := fmt.Sprint(run(t, dst, "xinfo groups "+name)), fmt.Sprint(run(t, control, "xinfo groups "+name)); got != want {
			t.Errorf("%s has\n%s, want\n%s", name, got, want)
		}
	}
}

func TestImportWarnsOfClusterModeAgainstRedis(t *testing.T) {
	t.Parallel()
	from := startRedis(t)
	file := save(t, dial(t, from, 0))
	n, _ := startShardkv(t, false)
	warns := func(args ...string) bool {
		_, errs, status := n.CLI(bound, append([]string{"import"}, args...)...)
		if status != 0 {
			t.Fatalf("import %v: %s", args, errs)
		}
		return strings.Contains(errs, "client.standalone")
	}
	if !warns("redis://:sesame@"+from.Addr) || !warns(file, file) {
		t.Error("no warning while the file is silent")
	}
	n.Extra = "standalone = false\n" // The file ends with [client].
	check(t, n.Reload())
	check(t, harness.Await(bound, func(context.Context) error {
		if warns(file) {
			return errors.New("a warning although the file has chosen")
		}
		return nil
	}))
}
