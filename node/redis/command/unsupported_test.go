//go:build redis

package command

import (
	"bytes"
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// commandList asks the Redis 7.2 that SHARDKV_REDIS_SERVER names, or the one in PATH.
func commandList(t *testing.T) []string {
	dir, err := os.MkdirTemp("", "redis") // t.TempDir is too long for a socket's path
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket := filepath.Join(dir, "socket")
	server := exec.CommandContext(t.Context(), cmp.Or(os.Getenv("SHARDKV_REDIS_SERVER"), "redis-server"),
		"--port", "0", "--unixsocket", socket, "--save", "", "--dir", dir)
	if err := server.Start(); err != nil {
		t.Fatalf("%v; set SHARDKV_REDIS_SERVER to the path of a redis-server 7.2", err)
	}
	t.Cleanup(func() { server.Wait() })
	client := redis.NewClient(&redis.Options{Network: "unix", Addr: socket})
	defer client.Close()
	for deadline := time.Now().Add(30 * time.Second); ; <-time.After(10 * time.Millisecond) {
		if names, err := client.CommandList(t.Context(), nil).Result(); err == nil {
			return names
		} else if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func TestUnsupportedAgainstRedis(t *testing.T) {
	names := commandList(t)
	for _, name := range names {
		args := bytes.Split([]byte(name), []byte("|"))
		cmd, _ := Resolve(args)
		supported := cmd != nil || strings.HasSuffix(name, "|help") && Lookup(args[0]) != nil
		if text := Unsupported(args); supported != (text == "") {
			t.Errorf("%s: supported is %v, and its error %q", name, supported, text)
		}
	}
	for name := range insteadOf {
		if !slices.Contains(names, name) {
			t.Errorf("Redis has no %s", name)
		}
	}
}
