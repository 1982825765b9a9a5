//go:build redis

package differential

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"shardkv/internal/kv"
)

// control is a server that shardkv is compared with.
type control struct{ variable, program, release string }

var (
	redis72 = control{"SHARDKV_REDIS_SERVER", "redis-server", "7.2"}
	redis8  = control{"SHARDKV_REDIS8_SERVER", "redis-server", "8.8"}
	valkey  = control{"SHARDKV_VALKEY_SERVER", "valkey-server", "9.1"}
)

// controlOf returns the server that the name of a grammar's file asks for.
func controlOf(path string) control {
	switch filepath.Ext(grammarName(path)) {
	case ".redis8":
		return redis8
	case ".valkey":
		return valkey
	}
	return redis72
}

// find returns the program. It refuses another release, whose replies would differ.
func (c control) find(t *testing.T) string {
	program := cmp.Or(os.Getenv(c.variable), c.program)
	out, err := exec.Command(program, "--version").Output()
	if !strings.Contains(string(out), " v="+c.release+".") {
		t.Fatalf("set %s to the path of a %s %s; found %q, %v", c.variable, c.program, c.release, out, err)
	}
	return program
}

// socket starts the server and returns the path that it listens on.
func (c control) socket(t *testing.T) string {
	dir, err := os.MkdirTemp("", "redis") // t.TempDir is too long for a socket's path
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket := filepath.Join(dir, "socket")
	cmd := exec.CommandContext(t.Context(), c.find(t),
		"--port", "0", "--unixsocket", socket, "--save", "", "--databases", fmt.Sprint(kv.Databases), "--dir", dir)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
	for deadline := time.Now().Add(30 * time.Second); ; <-time.After(10 * time.Millisecond) {
		conn, err := net.Dial("unix", socket)
		if err == nil {
			conn.Close()
			return socket
		} else if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}
