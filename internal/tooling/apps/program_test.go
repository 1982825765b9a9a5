//go:build apps

package apps

import (
	"bufio"
	"cmp"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// program is a process that ends with its test at the latest.
type program struct {
	cmd   *exec.Cmd
	input io.WriteCloser
	done  chan struct{}

	// These may be read once done is closed.
	output []string
	err    error
}

// clientFilesVariable names a folder that takes the place of deploy/clients.
const clientFilesVariable = "SHARDKV_CLIENT_FILES"

// command prepares a program in a copy of testdata and deploy/clients, with the server's address in REDIS_URL.
func command(t testing.TB, addr string, args []string) *exec.Cmd {
	installed := os.Getenv("SHARDKV_APPS")
	if !filepath.IsAbs(installed) {
		t.Fatal("run make apps, or set SHARDKV_APPS to the absolute path that install.sh was given")
	}
	path, err := exec.LookPath(filepath.Join(installed, "conda", "bin", args[0]))
	if err != nil {
		path = args[0]
	}
	cmd := exec.Command(path, args[1:]...)
	cmd.Dir = t.TempDir()
	must(t, os.CopyFS(cmd.Dir, os.DirFS("testdata")))
	must(t, os.CopyFS(cmd.Dir, os.DirFS(cmp.Or(os.Getenv(clientFilesVariable), "../../../deploy/clients"))))
	must(t, os.Symlink(filepath.Join(installed, "node_modules"), filepath.Join(cmd.Dir, "node_modules")))
	cmd.Env = append(cmd.Environ(), "REDIS_URL=redis://"+addr)
	// Celery forks, so the whole process group has to be killed.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

// start runs a program. If jobs is not nil, it receives the program's reports.
func start(t testing.TB, addr string, jobs *ledger, args ...string) *program {
	p := &program{cmd: command(t, addr, args), done: make(chan struct{})}
	output, err := p.cmd.StdoutPipe()
	must(t, err)
	p.cmd.Stderr = p.cmd.Stdout
	p.input, err = p.cmd.StdinPipe()
	must(t, err)
	must(t, p.cmd.Start())
	go func() {
		defer close(p.done)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			if jobs == nil || !jobs.record(lines.Text()) {
				p.output = append(p.output, lines.Text())
			}
		}
		p.err = p.cmd.Wait()
		if jobs != nil {
			jobs.ended.Store(true)
		}
	}()
	t.Cleanup(func() {
		if p.running() {
			_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL) // it may have just ended
			<-p.done
		}
		if t.Failed() {
			t.Logf("%v:\n%s", args, strings.Join(p.output[max(0, len(p.output)-30):], "\n"))
		}
	})
	return p
}

func (p *program) running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// wait returns the output of a program, which must end with status 0.
func (p *program) wait(t testing.TB) string {
	t.Helper()
	select {
	case <-p.done:
	case <-time.After(bound):
		t.Fatalf("%v still runs after %v", p.cmd, bound)
	}
	if p.err != nil {
		t.Fatalf("%v: %v", p.cmd, p.err)
	}
	return strings.Join(p.output, "\n")
}

// end signals a program and waits until it has exited.
func (p *program) end(t testing.TB, signal syscall.Signal) {
	must(t, p.cmd.Process.Signal(signal))
	<-p.done
}
