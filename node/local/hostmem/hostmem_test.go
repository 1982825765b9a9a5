package hostmem

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"
)

func TestMemoryHigh(t *testing.T) {
	const none = math.MaxInt64
	type limits map[string]string // by the folder below the mount point
	for name, c := range map[string]struct {
		cgroup, mountRoot string
		high              limits
		want              uint64
	}{
		"own":          {"0::/slice/unit", "/", limits{"slice": "900", "slice/unit": "700"}, 700},
		"ancestor":     {"0::/slice/part/unit", "/", limits{"slice": "600", "slice/part": "max", "slice/part/unit": "700"}, 600},
		"sibling":      {"0::/slice/unit", "/", limits{"slice/other": "500", "slice/unit": "max"}, none},
		"namespace":    {"0::/", "/", limits{".": "800", "..": "100"}, 800},
		"mounted part": {`0::/a\x2db/unit`, `/a\134x2db`, limits{"unit": "400"}, 400},
		"other part":   {"0::/slice2/unit", "/slice", limits{".": "400"}, none},
		"beside v1":    {"4:cpu:/other\n0::/unit", "/", limits{"other": "200", "unit": "300"}, 300},
		"no number":    {"0::/unit", "/", limits{".": "", "unit": "-1"}, none},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			write := func(name, text string) {
				path := filepath.Join(root, name)
				if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write("proc/7/cgroup", c.cgroup)
			write("proc/7/mountinfo", fmt.Sprintf("46 36 0:42 %s %s/cgroup rw shared:4 - cgroup2 cgroup2 rw", c.mountRoot, root))
			if err := os.Symlink("7", filepath.Join(root, "proc/self")); err != nil {
				t.Fatal(err)
			}
			for dir, limit := range c.high {
				write(filepath.Join("cgroup", dir, "memory.high"), limit)
			}
			if got := memoryHigh(filepath.Join(root, "proc")); got != c.want {
				t.Errorf("got %d, want %d", got, c.want)
			}
		})
	}
}

func TestAutoTotal(t *testing.T) {
	if got := autoTotal(1<<30, 8<<30); got != 1<<30 {
		t.Errorf("in a cgroup of 1 GiB: %d", got)
	}
	if got := autoTotal(1<<30, 1<<30); got != 896<<20 {
		t.Errorf("on a host with 1 GiB: %d", got)
	}
}
