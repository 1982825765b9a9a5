package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// exitBound is how long a process may take to go after a signal that ends it:
// 10 s are what a node takes at most after SIGTERM, the rest is for a busy machine.
const exitBound = 15 * time.Second

// Process is one shardkv process that runs or ran.
type Process struct {
	cmd  *exec.Cmd
	done chan struct{}
	err  error // of Wait; read after done
}

// start runs the binary with the arguments; its output goes to logFile,
// appended. env is added to this process's environment.
func start(bin, logFile string, env []string, args ...string) (*Process, error) {
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	p := &Process{cmd: exec.Command(bin, args...), done: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = log, log
	p.cmd.Env = append(os.Environ(), env...)
	p.cmd.SysProcAttr = processAttr()
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		p.err = p.cmd.Wait()
		close(p.done)
	}()
	return p, nil
}

// Run starts shardkv with arguments of its own, outside of any Cluster, as start
// does; the caller ends it.
func Run(logFile string, env []string, args ...string) (*Process, error) {
	bin, err := Binary()
	if err != nil {
		return nil, err
	}
	return start(bin, logFile, env, args...)
}

// RunBinary is Run for a binary such as Spec.Bin names.
func RunBinary(bin, logFile string, args ...string) (*Process, error) {
	if bin == "" {
		return Run(logFile, nil, args...)
	}
	return start(bin, logFile, nil, args...)
}

// End sends a signal and waits for the end, at most exitBound; it returns the
// exit status, -1 if the signal ended it.
func (p *Process) End(sig syscall.Signal) (int, error) { return p.end(sig) }

// Pid returns the process id.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Signal sends a signal; a process that is gone already is no fault.
func (p *Process) Signal(sig syscall.Signal) error {
	if err := p.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

// Exited is closed once the process is gone.
func (p *Process) Exited() <-chan struct{} { return p.done }

// ExitCode waits for the end of the process, at most exitBound, and returns
// its exit status; -1 if a signal ended it.
func (p *Process) ExitCode() (int, error) {
	select {
	case <-p.done:
		return p.cmd.ProcessState.ExitCode(), nil
	case <-time.After(exitBound):
		return 0, fmt.Errorf("process %d still runs after %v", p.Pid(), exitBound)
	}
}

// end sends the signal and waits for the end.
func (p *Process) end(sig syscall.Signal) (int, error) {
	if err := p.Signal(sig); err != nil {
		return 0, err
	}
	return p.ExitCode()
}

// Binary returns the path of a freshly built shardkv: that of the environment
// variable SHARDKV_BIN, or one built once per test process.
func Binary() (string, error) { return build() }

var build = sync.OnceValues(func() (string, error) {
	if bin := os.Getenv("SHARDKV_BIN"); bin != "" {
		return bin, nil
	}
	return compile("")
})

// FailpointBinary is like Binary for a build whose failpoints can fire. It ignores SHARDKV_BIN.
func FailpointBinary() (string, error) { return buildFailpoints() }

var buildFailpoints = sync.OnceValues(func() (string, error) { return compile("failpoint") })

func compile(tags string) (string, error) {
	removeOld()
	dir, err := os.MkdirTemp("", "shardkv-bin-")
	if err != nil {
		return "", err
	}
	bin := filepath.Join(dir, "shardkv")
	// A test in a module of its own lacks the product's dependencies.
	source, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "shardkv").Output()
	if err != nil {
		return "", fmt.Errorf("find the module shardkv: %w", err)
	}
	if out, err := exec.Command("go", "build", "-C", strings.TrimSpace(string(source)), "-tags", tags, "-o", bin).CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return bin, nil
}

// removeOld removes what test processes of earlier days have built: nothing runs at
// the end of one.
func removeOld() {
	old, _ := filepath.Glob(filepath.Join(os.TempDir(), "shardkv-bin-*"))
	for _, dir := range old {
		if info, err := os.Stat(dir); err == nil && time.Since(info.ModTime()) > 24*time.Hour {
			_ = os.RemoveAll(dir) // another user's stays
		}
	}
}
