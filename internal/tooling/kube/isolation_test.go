//go:build kube && linux

package kube

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const victimVariable = "SHARDKV_KUBE_VICTIM"

// TestKilledTestLeavesNothing kills a test process that has an environment, beside another environment.
func TestKilledTestLeavesNothing(t *testing.T) {
	if os.Getenv(victimVariable) != "" {
		fmt.Println(startWithoutImage(t, options{machines: 1}).dir)
		_, err := io.Copy(io.Discard, os.Stdin)
		must(t, err)
		return
	}
	settings := []string{"cat", "/proc/sys/kernel/panic", "/proc/sys/vm/overcommit_memory", "/proc/sys/net/ipv4/ip_forward", "/etc/resolv.conf"}
	before := onHost(t, settings...)
	survivor := startWithoutImage(t, options{machines: 1})

	victim := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	victim.Env = append(os.Environ(), victimVariable+"=1")
	stdin, err := victim.StdinPipe()
	must(t, err)
	defer stdin.Close()
	stdout, err := victim.StdoutPipe()
	must(t, err)
	must(t, victim.Start())
	lines := bufio.NewReader(stdout)
	first, err := lines.ReadString('\n')
	must(t, err)
	dir := strings.TrimSpace(first)
	cgroups, err := os.ReadFile(filepath.Join(dir, "cgroups"))
	if err != nil {
		rest, _ := io.ReadAll(lines)
		t.Fatalf("the second environment did not start:\n%s%s", first, rest)
	}
	must(t, victim.Process.Kill())
	_ = victim.Wait() // It reports the signal.

	// Only an empty cgroup can be removed, so no process is left either.
	for _, path := range append(strings.Fields(string(cgroups)), dir) {
		await(t, "the removal of "+path, func() error {
			if _, err := os.Stat(path); !os.IsNotExist(err) {
				return os.ErrExist
			}
			return nil
		})
	}
	survivor.run(t, "kubectl", "run", "pause", "--image=pause:local")
	survivor.run(t, "kubectl", "wait", "pod/pause", "--for=condition=Ready", "--timeout=5m")
	if after := onHost(t, settings...); after != before {
		t.Errorf("the host's settings were\n%s\nand are\n%s", before, after)
	}
}
