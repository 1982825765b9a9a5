package procs

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime/debug"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// If this fails, the heap has no huge pages, or has some against the operator's will or beyond
// its share of the limit, or asking for them takes the memory at once. Advice stays, so each
// case has a process of its own.
func TestHugePages(t *testing.T) {
	mode, _ := os.ReadFile(hugeMode)
	onRequest := bytes.Contains(mode, []byte("[madvise]")) && os.Getpagesize() == smallPage
	for _, c := range []struct {
		env  string
		want int
	}{
		{"GOMEMLIMIT=off", hugeHeap},
		{"GOMEMLIMIT=1GiB", 1 << 30 / hugeShare},
		{"GOMEMLIMIT=16MiB", 0},
		{"GODEBUG=disablethp=1", 0},
	} {
		child := exec.Command(os.Args[0])
		child.Env = []string{hugeChild + "=1", c.env}
		out, err := child.CombinedOutput()
		var advised, taken, percent int
		if _, serr := fmt.Sscan(string(out), &advised, &taken, &percent); err != nil || serr != nil {
			t.Fatalf("%s: %v: %s", c.env, err, out)
		}
		if !onRequest {
			c.want = 0
		}
		if advised != c.want || taken > hugeHeap/4 || percent != 100 {
			t.Errorf("%s: %d bytes may have huge pages, want %d; it took %d, and GOGC is %d", c.env, advised, c.want, taken, percent)
		}
	}
}

const hugeChild = "PROCS_ASK_FOR_HUGE_PAGES"

func TestMain(m *testing.M) {
	if os.Getenv(hugeChild) == "" {
		os.Exit(m.Run())
	}
	before := peak()
	askForHugePages()
	fmt.Println(advised(), peak()-before, debug.SetGCPercent(0))
}

// peak returns the most memory that this process has had, in bytes.
func peak() int {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u)
	return int(u.Maxrss) << 10
}

// advised returns the bytes of the mappings for which huge pages were asked.
func advised() (n int) {
	maps, _ := os.ReadFile("/proc/self/smaps")
	for _, m := range regexp.MustCompile(`(?ms)^Size: +(\d+) kB.*?^VmFlags:(.*?)$`).FindAllSubmatch(maps, -1) {
		if kB, _ := strconv.Atoi(string(m[1])); bytes.Contains(m[2], []byte(" hg")) {
			n += kB << 10
		}
	}
	return n
}
