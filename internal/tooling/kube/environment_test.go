//go:build kube && linux

package kube

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	// patience bounds each command and each wait. It only catches a hang.
	patience    = 10 * time.Minute
	maxMachines = 9
)

type options struct {
	// machines is the number of Kubernetes nodes, which are called machine-1 and so on, and
	// are spread over three zones. With 0, only Docker runs.
	machines int
	// gates are feature gates. PodTopologyLabelsAdmission=true copies a machine's zone to its pods.
	gates string
}

// An environment is a Docker engine on machine-0, and a Kubernetes cluster.
type environment struct {
	options
	dir       string // holds all state, such as log/ and volumes/, and has the same path inside
	source    string // the checkout, where commands run
	scripts   string
	variables []string
}

// start returns a ready environment that has this checkout's image as "shardkv".
// It stops when the test ends, and first logs its state if the test has failed.
func start(t *testing.T, o options) *environment {
	t.Helper()
	must(t, checkHost())
	binary := staticBinary(t) // An idle cluster would slow the compiler.
	e := startWithoutImage(t, o)
	e.buildImage(t, e.source, binary, "shardkv")
	return e
}

func startWithoutImage(t *testing.T, o options) *environment {
	t.Helper()
	if o.machines < 0 || o.machines > maxMachines {
		t.Fatalf("an environment has 0 to %d machines, not %d", maxMachines, o.machines)
	}
	must(t, checkHost())
	tools := installTools(t)
	dir, err := os.MkdirTemp("", "shardkv-kube-")
	must(t, err)
	e := &environment{options: o, dir: dir, source: absolute(t, checkout), scripts: absolute(t, "testdata")}
	// The caller's variables stay outside, since they may name a proxy, a cluster or a Docker socket.
	e.variables = []string{
		"PATH=" + tools + "/conda/bin:/usr/sbin:/usr/bin",
		"HOME=" + dir + "/home",
		"KUBECONFIG=" + dir + "/etc/kubeconfig",
		"dir=" + dir,
		"tools=" + tools,
		"scripts=" + e.scripts,
		"machines=" + strconv.Itoa(o.machines),
		"gates=" + o.gates,
	}
	e.startGuard(t)
	t.Cleanup(func() {
		if t.Failed() {
			e.dumpLogs(t)
		}
	})
	e.runScript(t, "up.sh")
	return e
}

// startGuard starts the process that removes the environment once this one closes its pipe.
func (e *environment) startGuard(t *testing.T) {
	t.Helper()
	var complaints strings.Builder
	guard := e.script(context.Background(), "guard.sh")
	guard.Stderr = &complaints
	stdin, err := guard.StdinPipe()
	must(t, err)
	stdout, err := guard.StdoutPipe()
	must(t, err)
	must(t, guard.Start())
	t.Cleanup(func() {
		stdin.Close()
		if err := guard.Wait(); err != nil {
			t.Errorf("guard.sh: %v: %s", err, &complaints)
		}
	})
	if !bufio.NewScanner(stdout).Scan() {
		t.Fatal("the tests of containers need the right to make cgroups")
	}
}

// script prepares a script of testdata. It gets a session of its own, so that Ctrl-C does not
// reach it, and so that a cancellation ends its children too.
func (e *environment) script(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(e.scripts, name), args...)
	cmd.Dir = e.source
	cmd.Env = e.variables
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

func (e *environment) runScript(t *testing.T, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	out, err := output(e.script(ctx, name, args...))
	must(t, err)
	return out
}

// command prepares a command that runs in the checkout, where kubectl, helm and the names of
// services work. If the first argument is a name such as "machine-0", the rest runs on that machine.
func (e *environment) command(ctx context.Context, args ...string) *exec.Cmd {
	return e.script(ctx, "in.sh", args...)
}

// run runs a command that must succeed, and returns its trimmed standard output.
func (e *environment) run(t *testing.T, args ...string) string {
	t.Helper()
	return e.runScript(t, "in.sh", args...)
}

// try runs a command that may fail. The error includes all that it printed.
func (e *environment) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return output(e.command(ctx, args...))
}

// file writes a new file that commands can read, and returns its path.
func (e *environment) file(t *testing.T, content string) string {
	t.Helper()
	f, err := os.CreateTemp(e.dir, "file-")
	must(t, err)
	_, err = f.WriteString(content)
	must(t, err)
	must(t, f.Close())
	return f.Name()
}

// await polls until the condition returns nil. It polls slowly, since each run of kubectl is costly.
func await(t *testing.T, what string, condition func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for err := condition(); err != nil; err = condition() {
		if time.Now().After(deadline) {
			t.Fatalf("waited %v for %s: %v", patience, what, err)
		}
		<-tick.C
	}
}

// awaitSuccess repeats a command until it succeeds, and returns its output.
func (e *environment) awaitSuccess(t *testing.T, args ...string) (out string) {
	t.Helper()
	await(t, "a command to succeed", func() (err error) {
		out, err = e.try(args...)
		return err
	})
	return out
}

// awaitOutput repeats a command until it prints exactly what is wanted.
func (e *environment) awaitOutput(t *testing.T, want string, args ...string) {
	t.Helper()
	await(t, fmt.Sprintf("%q from %s", want, strings.Join(args, " ")), func() error {
		out, err := e.try(args...)
		if err == nil && out != want {
			return fmt.Errorf("got %q", out)
		}
		return err
	})
}

// kill ends all processes of a machine, such as "machine-3", at once.
// Kubernetes shows its pods as ready for about a minute more.
func (e *environment) kill(t *testing.T, machine string) {
	t.Helper()
	file := filepath.Join(e.dir, machine+".pid")
	content, err := os.ReadFile(file)
	must(t, err)
	pid := strings.TrimSpace(string(content))
	e.run(t, "bash", "-c", "kill -KILL "+pid)
	must(t, os.Remove(file))
	e.awaitSuccess(t, "test", "!", "-e", "/proc/"+pid)
}

// boot starts a killed machine again, with its images and volumes.
func (e *environment) boot(t *testing.T, machine string) {
	t.Helper()
	if _, err := os.Stat(filepath.Join(e.dir, machine+".pid")); err == nil {
		t.Fatalf("%s is running", machine)
	}
	e.run(t, filepath.Join(e.scripts, "boot.sh"), strings.TrimPrefix(machine, "machine-"))
	e.awaitSuccess(t, machine, "ctr", "version")
}

// dumpLogs logs the state of all containers, and the ends of their logs and of the daemons' logs.
func (e *environment) dumpLogs(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	out, _ := e.script(ctx, "logs.sh").CombinedOutput() // A part is better than nothing.
	t.Logf("the state of the environment:\n%s", out)
}
