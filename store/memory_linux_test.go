package store

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

// TestIdleMemory: four stores with some data in one process stay small.
func TestIdleMemory(t *testing.T) {
	if dir := os.Getenv("STORE_IDLE"); dir != "" {
		for n := range 4 {
			s := open(t, fmt.Sprint(dir, "/", n))
			apply(t, s, s.Meta().Index, 2000, every(20))
		}
		status, err := os.ReadFile("/proc/self/status")
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(status)) {
			if v, ok := strings.CutPrefix(line, "VmRSS:"); ok {
				fmt.Println("RSS", strings.Fields(v)[0])
			}
		}
		return
	}
	child := exec.Command(os.Args[0], "-test.run=^TestIdleMemory$")
	child.Env = append(os.Environ(), "STORE_IDLE="+t.TempDir())
	out, err := child.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		if v, ok := strings.CutPrefix(strings.TrimSpace(line), "RSS "); ok {
			kib, _ := strconv.Atoi(v)
			t.Logf("four stores take %d MiB", kib>>10)
			if kib > 120<<10 { // 26 as a rule; the race detector takes its own
				t.Errorf("four idle stores take %d MiB, want at most 120", kib>>10)
			}
			return
		}
	}
	t.Fatalf("no figure in %s", out)
}
