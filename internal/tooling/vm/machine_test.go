//go:build vm && linux

package vm

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

const (
	// patience bounds every wait. It only catches a hang, since emulation is slow.
	patience = 3 * time.Minute
	// guestIP is the address that qemu's DHCP server gives out.
	guestIP = "10.0.2.15"
)

// machine is a virtual machine with its own copy of the image's disk.
type machine struct {
	t          *testing.T
	image, dir string
	memory     string
	// These loopback addresses of the host are forwarded to the guest.
	sshAddr, clientAddr string
	qemu                *exec.Cmd
}

func startMachine(t *testing.T, image, memory string) *machine {
	addrs, err := harness.FreeAddrs("127.0.0.1", 2)
	must(t, err)
	m := &machine{t: t, image: image, memory: memory, dir: t.TempDir(), sshAddr: addrs[0], clientAddr: addrs[1]}
	onHost(t, "cp", "--sparse=always", filepath.Join(image, "disk"), m.dir)
	t.Cleanup(func() {
		if t.Failed() {
			m.printLogs()
		}
		m.kill()
	})
	m.boot()
	return m
}

// boot returns once systemd has started every unit.
func (m *machine) boot() {
	m.t.Helper()
	qemu := exec.Command("qemu-system-x86_64",
		"-accel", "tcg", "-smp", "1", "-m", m.memory, "-nodefaults", "-no-reboot",
		"-display", "none", "-serial", "file:console",
		"-kernel", filepath.Join(m.image, "kernel"), "-initrd", filepath.Join(m.image, "initrd"),
		"-append", "root=/dev/vda rw console=ttyS0 no_timer_check cryptomgr.notests",
		// The host outlives the guest, so it need not sync.
		"-drive", "id=disk,file=disk,format=raw,if=none,cache=unsafe",
		// NVMe would need no initrd, but that of qemu 7.2 sometimes leaves requests unanswered.
		"-device", "virtio-blk-pci,drive=disk",
		"-netdev", fmt.Sprintf("user,id=net,restrict=on,ipv6=off,hostfwd=tcp:%s-:22,hostfwd=tcp:%s-:7379", m.sshAddr, m.clientAddr),
		"-device", "virtio-net-pci,netdev=net,romfile=",
	)
	qemu.Dir = m.dir
	qemu.Stderr = os.Stderr
	qemu.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(m.t, qemu.Start())
	m.qemu = qemu
	// With --wait this can hang. Systemd announces the end of startup on D-Bus only
	// if some program has subscribed, and the image runs no logind to do so.
	m.await("systemctl is-system-running")
}

// kill ends the machine as a power cut would.
func (m *machine) kill() {
	if m.qemu == nil {
		return
	}
	_ = m.qemu.Process.Kill()
	_ = m.qemu.Wait() // It reports the signal.
	m.qemu = nil
}

func (m *machine) printLogs() {
	console, _ := os.ReadFile(filepath.Join(m.dir, "console"))
	m.t.Logf("console:\n%s", console)
	journal, err := m.ssh("systemctl --failed; sudo journalctl -n 80 -u 'shardkv*'", nil)
	if err != nil {
		journal = err.Error()
	}
	m.t.Logf("journal:\n%s", journal)
}

// ssh runs a script as an ordinary user who may use sudo, up to the first command that fails.
func (m *machine) ssh(script string, stdin []byte) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "ssh", "-F", "none", "-i", filepath.Join(m.image, "key"),
		"-o", "BatchMode=yes", "-o", "IdentityAgent=none", "-o", "LogLevel=error", "-o", "ConnectTimeout=20",
		"-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null",
		"ssh://tester@"+m.sshAddr, "set -eo pipefail\n"+script)
	cmd.Stdin = bytes.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

func (m *machine) run(script string) string {
	m.t.Helper()
	out, err := m.ssh(script, nil)
	must(m.t, err)
	m.t.Logf("$ %s\n%s", script, out)
	return out
}

// expect runs a script whose output must contain want.
func (m *machine) expect(script, want string) {
	m.t.Helper()
	if !strings.Contains(m.run(script), want) {
		m.t.Fatalf("the output lacks %q", want)
	}
}

// await repeats a script until it succeeds.
func (m *machine) await(script string) {
	m.t.Helper()
	must(m.t, harness.Await(patience, func(context.Context) error {
		_, err := m.ssh(script, nil)
		return err
	}))
}

// write replaces a file as root.
func (m *machine) write(path, content string) {
	m.t.Helper()
	script := fmt.Sprintf("sudo mkdir -p %s; sudo dd of=%s bs=1M conv=fsync", filepath.Dir(path), path)
	_, err := m.ssh(script, []byte(content))
	must(m.t, err)
}

// upload makes the package in dist the only one in the guest's ./dist.
func (m *machine) upload(dist string) {
	m.t.Helper()
	debs, err := filepath.Glob(filepath.Join(dist, "*.deb"))
	must(m.t, err)
	if len(debs) != 1 {
		m.t.Fatalf("want one package in %s, got %v", dist, debs)
	}
	deb, err := os.ReadFile(debs[0])
	must(m.t, err)
	_, err = m.ssh("rm -rf dist; mkdir dist; cat >dist/"+filepath.Base(debs[0]), deb)
	must(m.t, err)
}
