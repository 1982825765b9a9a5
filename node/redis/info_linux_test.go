package redis

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
)

func TestInfoMeasuresRSS(t *testing.T) {
	runtime.KeepAlive(make([]byte, 64<<20))
	debug.FreeOSMemory() // the runtime still counts what is no longer resident
	after := func(text, name string) (n int64) {
		_, rest, _ := strings.Cut(text, name)
		if _, err := fmt.Sscan(rest, &n); err != nil {
			t.Fatal(name, err)
		}
		return n
	}
	kernel := func() int64 {
		status, err := os.ReadFile("/proc/self/status")
		if err != nil {
			t.Fatal(err)
		}
		return after(string(status), "VmRSS:") << 10
	}
	k := dial(t, serve(t, newFake(), nil))
	first, got, last := kernel(), after(k.ask("INFO", "memory"), "used_memory_rss:"), kernel()
	if got < min(first, last)*9/10 || got > max(first, last)*11/10 {
		t.Errorf("used_memory_rss is %d, the kernel says %d and %d", got, first, last)
	}
}
