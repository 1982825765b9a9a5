package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// CPUSeconds sums the threads' run times: the ticks of /proc/PID/stat are too coarse
// for a node under a quota.
func CPUSeconds(pid int) (seconds float64) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	for _, file := range files {
		b, _ := os.ReadFile(file) // The thread may have ended.
		first, _, _ := strings.Cut(string(b), " ")
		nanos, _ := strconv.ParseFloat(first, 64)
		seconds += nanos / 1e9
	}
	return seconds
}
