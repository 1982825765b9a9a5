//go:build apps

package apps

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/adminapi"
)

// Each build has the same common files and as many new ones, so that together they outgrow the cache.
func TestCcacheBesideAQueue(t *testing.T) {
	const builds, files, jobsPerFile = 6, 12, 5
	n := startCluster(t).Nodes[0]
	admin(t, n, "cache", "set", "1", "--size", "600KiB")
	queue := bullMQ.deploy(t, 1, n.Client, n.Client)
	cc := ccache{t, t.TempDir(), "redis://" + n.Client + "/1"}
	objects := map[string][]byte{}
	for build := range builds {
		for file := range files {
			for _, name := range []string{fmt.Sprint("common", file), fmt.Sprint("new", build, "_", file)} {
				object := cc.compile(name)
				if objects[name] != nil && !bytes.Equal(object, objects[name]) {
					t.Errorf("%s.o has changed", name)
				}
				objects[name] = object
			}
			for range jobsPerFile {
				queue.submit(t)
			}
		}
	}
	jobs := queue.jobs.await(t, "all jobs run", func(n totals) bool { return n.ran == queue.submitted })

	var caches []adminapi.Cache
	must(t, n.Get(t.Context(), adminapi.PathCaches, &caches))
	stats := cc.stats()
	hits := stats["direct_cache_hit"] + stats["preprocessed_cache_hit"]
	t.Logf("%d hits; %+v; jobs: %+v", hits, caches, jobs)
	if failed := stats["remote_storage_error"] + stats["remote_storage_timeout"]; failed > 0 || hits < (builds-1)*files*3/4 {
		t.Errorf("ccache had %d failures and %d hits", failed, hits)
	}
	if c := caches[0]; c.Evicted == 0 || c.Used > c.Size*11/10 || jobs.repeated+jobs.failed > 0 {
		t.Error("want evictions, a cache within its size, and each job run once")
	}
}

// ccache works in a directory, and stores its results only at a URL.
type ccache struct {
	t        *testing.T
	dir, url string
}

func (c ccache) run(args ...string) string {
	cmd := exec.CommandContext(c.t.Context(), "ccache", args...)
	cmd.Dir = c.dir
	cmd.Env = append(cmd.Environ(), "CCACHE_DIR="+filepath.Join(c.dir, "local"), "CCACHE_REMOTE_ONLY=1", "CCACHE_REMOTE_STORAGE="+c.url)
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// compile returns an object file, which compresses to about 10 KiB. It writes the source if there is none.
func (c ccache) compile(name string) []byte {
	path := filepath.Join(c.dir, name)
	if _, err := os.Stat(path + ".c"); err != nil {
		data := make([]byte, 10<<10)
		rand.Read(data)
		must(c.t, os.WriteFile(path+".c", fmt.Appendf(nil, "const char %s[] = \"%x\";\n", name, data), 0o600))
	}
	c.run("gcc", "-c", name+".c")
	object, err := os.ReadFile(path + ".o")
	must(c.t, err)
	must(c.t, os.Remove(path+".o"))
	return object
}

func (c ccache) stats() map[string]int {
	stats := map[string]int{}
	for line := range strings.Lines(c.run("--print-stats")) {
		var name string
		var count int
		_, err := fmt.Sscan(line, &name, &count)
		must(c.t, err)
		stats[name] = count
	}
	return stats
}
