//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

// Under systemd's SystemCallFilter=~@resources a call that changes scheduling
// kills the process. Here strace refuses and records such calls.
func TestNoSchedulingSyscalls(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const (
		refused = "sched_setaffinity,sched_setscheduler,sched_setattr,sched_setparam,setpriority,ioprio_set"
		control = "sched_getaffinity" // every Go program calls it
	)
	// One node, because tracing makes it slow.
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 1, GroupReplicas: 1},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}})
	n, file := c.Nodes[0], filepath.Join(c.Root, "strace")
	must(t, n.StartUnder("strace", "-D", "-f", "-qq", "--seccomp-bpf", "-o", file, "-e", "signal=none",
		"-e", "trace="+control+","+refused, "-e", "inject="+refused+":error=EPERM"))
	t.Cleanup(func() {
		trace, err := os.ReadFile(file)
		if !strings.Contains(string(trace), control) {
			t.Errorf("the node was not traced: %q, %v", trace, err)
		}
		if call := regexp.MustCompile(strings.ReplaceAll(refused, ",", "|")).Find(trace); call != nil {
			t.Errorf("the node called %s", call)
		}
	})
	must(t, c.AwaitServing(bar(leaderBound)))
	for i := range 30 {
		do(t, n, "SET", fmt.Sprint("key", i), "v")
		do(t, n, "GET", fmt.Sprint("key", i))
	}
	if status, err := n.Stop(); status != 0 || err != nil {
		t.Errorf("the node ended with status %d, %v", status, err)
	}
}
