//go:build kube && linux

package kube

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const checkout = "../../.."

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	must(t, err)
	return path
}

// output runs a command and returns its trimmed standard output. An error includes all that it printed.
func output(cmd *exec.Cmd) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := cmd.Run()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s%s", filepath.Base(cmd.Path), strings.Join(cmd.Args[1:], " "), err, &stdout, &stderr)
	}
	return strings.TrimSpace(stdout.String()), err
}

func onHost(t *testing.T, args ...string) string {
	t.Helper()
	out, err := output(exec.CommandContext(t.Context(), args[0], args[1:]...))
	must(t, err)
	return out
}

// checkHost names all that this host lacks, in one line.
func checkHost() error {
	var lacks []string
	need := func(ok bool, what string) {
		if !ok {
			lacks = append(lacks, what)
		}
	}
	contains := func(file, text string) bool {
		content, _ := os.ReadFile(file)
		return strings.Contains(string(content), text)
	}
	need(os.Geteuid() == 0, "root")
	need(contains("/etc/os-release", "VERSION_CODENAME=bookworm"), "Debian 12")
	need(contains("/proc/self/cgroup", ":memory:"), "cgroup v1")
	need(contains("/proc/filesystems", "overlay"), "overlayfs")
	for _, program := range []string{"ip", "openssl", "unshare", "nsenter"} {
		_, err := exec.LookPath(program)
		need(err == nil, program)
	}
	if os.Geteuid() == 0 {
		need(exec.Command("unshare", "--net", "--mount", "true").Run() == nil, "the right to make namespaces")
	}
	if len(lacks) > 0 {
		return errors.New("the tests of containers need what this host lacks: " + strings.Join(lacks, ", "))
	}
	return nil
}

// installTools returns the folder with Docker and Kubernetes, which the first call fills.
func installTools(t *testing.T) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	must(t, err)
	return onHost(t, "testdata/install.sh", filepath.Join(cache, "shardkv", "kube"))
}
