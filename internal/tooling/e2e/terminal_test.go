//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	commandline "shardkv/internal/cli"
	"shardkv/internal/tooling/harness"
)

// atTerminal runs the command line with some text typed at a terminal, and returns all its output.
func atTerminal(t *testing.T, n *harness.Node, typed string, args ...string) string {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must(t, err)
	defer keyboard.Close()
	must(t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(int(keyboard.Fd()), unix.TIOCGPTN)
	must(t, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must(t, err)
	defer terminal.Close()
	_, err = keyboard.WriteString(typed)
	must(t, err)
	var out strings.Builder
	commandline.Main(append([]string{"shardkv", "--addr", n.HTTP}, args...), terminal, &out, &out)
	return out.String()
}
