//go:build redis

package rediscopy

import (
	"cmp"
	"context"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

func startKvrocks(t *testing.T) Endpoint {
	port := freePort(t)
	cmd := exec.CommandContext(t.Context(), cmp.Or(os.Getenv("SHARDKV_KVROCKS"), "kvrocks"),
		"--bind", "127.0.0.1", "--port", port, "--dir", t.TempDir(), "--max-bitmap-to-string-mb", "1")
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	e := Endpoint{Addr: "127.0.0.1:" + port}
	check(t, harness.Await(bound, func(ctx context.Context) error {
		_, err := inspect(ctx, "server", e)
		return err
	}))
	return e
}

func TestImportFromKvrocks(t *testing.T) {
	t.Parallel()
	from := startKvrocks(t)
	_, to := startShardkv(t, false)
	src, dst := dial(t, from, 0), dial(t, to, 0)
	run(t, src, slices.Concat(
		numbered(700, "setbit wide %d007 1"), []string{"setbit zeros 100 0", "expire zeros 1000"},
		numbered(7, "setbit ones %d 1"), []string{"setbit ones 0 1", "set string v"},
		numbered(700, "hset hash f%d v"), numbered(700, "sadd set m%d"), numbered(700, "zadd zset 0.%d m%[1]d"), numbered(700, "rpush list %d"),
		numbered(700, "xadd stream %d-1 f v"), []string{"xgroup create stream g 0", "xreadgroup group g c count 5 streams stream >"},
	)...)
	if r, skips, err := importAll(t.Context(), from, to); err != nil || r.Copied != 9 || len(skips) > 0 {
		t.Fatal(r, skips, err)
	}
	wantNoDifference(t, from, to)
	for line, want := range map[string]int64{"bitcount wide": 700, "getbit wide 1007": 1, "getbit wide 700007": 1, "strlen zeros": 13, "bitcount ones": 8} {
		if got := run(t, dst, line); got != want {
			t.Errorf("%s: got %v, want %d", line, got, want)
		}
	}

	run(t, dst, "setbit wide 1007 0", "append ones \x00")
	if found := differences(t, from, to); !slices.Equal(slices.Sorted(maps.Keys(found)), []string{"0/ones", "0/wide"}) {
		t.Errorf("got %q", found)
	}

	run(t, src, "flushall", "pfadd counter a", "siadd numbers 1", "setbit huge 20000000 1")
	r, skips, err := importAll(t.Context(), from, to)
	if err != nil || r.Skipped != 3 {
		t.Fatal(r, skips, err)
	}
	for _, skip := range skips {
		want := map[string]string{"counter": "HyperLogLog", "numbers": "sortedint", "huge": "max-bitmap-to-string-mb"}[skip.Key]
		if !strings.Contains(skip.Reason, want) {
			t.Errorf("%s: %s", skip.Key, skip.Reason)
		}
	}
}

// Kvrocks shows no keys in INFO, and takes every database for database 0.
func TestExportSparesKvrocks(t *testing.T) {
	t.Parallel()
	to := startKvrocks(t)
	_, from := startShardkv(t, false)
	run(t, dial(t, from, 0), "set k1 first")
	run(t, dial(t, from, 1), "set k1 second")
	if r, err := Export(t.Context(), quietOptions(to, from)); err != nil || r.Copied != 1 || r.Skipped != 1 {
		t.Error(r, err)
	}
	wantValues(t, dial(t, to, 0), 1, "first")
	run(t, dial(t, to, 0), "set k1 live")
	_, err := Export(t.Context(), quietOptions(to, from))
	wantError(t, err, "not empty")
	wantValues(t, dial(t, to, 0), 1, "live")
}
