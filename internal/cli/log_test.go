package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"shardkv/node"
)

// chatty returns a command whose cluster fills every output, and then fails.
func chatty(t *testing.T, out io.Writer, lines int) *command {
	t.Cleanup(func() { log.SetOutput(os.Stderr) })
	return &command{stdout: out, stderr: out, runCluster: func(_ context.Context, o node.DevOptions, stdout io.Writer) error {
		for range lines {
			o.Log.Warn("from the node")
			log.Print("from a library")
			fmt.Fprintln(stdout, "ready")
		}
		return errors.New("the last words")
	}}
}

// If this hangs, a full pipe stops a node, or its exit.
func TestNobodyReadsTheLog(t *testing.T) {
	unread, out := io.Pipe()
	defer unread.Close()
	if status := chatty(t, out, 50_000).main([]string{"shardkv", "dev"}); status != exitFailed {
		t.Errorf("the exit status is %d", status)
	}
	if !signal.Ignored(syscall.SIGPIPE) {
		t.Error("a closed pipe would end the process")
	}
}

func TestLastLinesArrive(t *testing.T) {
	file, err := os.CreateTemp(t.TempDir(), "log")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	chatty(t, file, 1).main([]string{"shardkv", "dev"})
	got, _ := os.ReadFile(file.Name())
	for _, want := range []string{"from the node", "from a library", "ready", "shardkv: the last words"} {
		if !strings.Contains(string(got), want) {
			t.Errorf("%q is missing from %q", want, got)
		}
	}
}
