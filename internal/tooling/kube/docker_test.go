//go:build kube && linux

package kube

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"shardkv/node/api"
)

const program = "/usr/bin/shardkv"

func docker(args ...string) []string { return append([]string{"machine-0", "docker"}, args...) }

func compose(args ...string) []string {
	return docker(append([]string{"compose", "-f", "deploy/compose.yaml"}, args...)...)
}

// published returns a client for a port that Docker publishes on its machine's loopback.
func (e *environment) published(t *testing.T, port int) *redis.Client {
	client := redis.NewClient(&redis.Options{
		Addr:        fmt.Sprint("127.0.0.1:", port),
		Dialer:      e.dialDocker,
		ReadTimeout: replyTimeout,
	})
	t.Cleanup(func() { client.Close() })
	return client
}

func (e *environment) inspect(t *testing.T, container, field string) string {
	t.Helper()
	return e.run(t, docker("inspect", "--format", "{{"+field+"}}", container)...)
}

func (e *environment) wantCleanExit(t *testing.T, container string) {
	t.Helper()
	if code := e.inspect(t, container, ".State.ExitCode"); code != "0" {
		t.Errorf("%s exited with %s after SIGTERM", container, code)
	}
}

func wantGreeting(t *testing.T, client *redis.Client) {
	t.Helper()
	got, err := client.Get(t.Context(), "greeting").Result()
	if err != nil || got != "hello" {
		t.Errorf("GET from %s: %q, %v", client.Options().Addr, got, err)
	}
}

// TestImage follows "Build the image" with a binary of its own, and then runs the command dev.
func TestImage(t *testing.T) {
	e := start(t, options{})
	e.refuses(t, "SHARDKV_LISTEN_UNPROTECTED", docker("run", "--rm", "shardkv")...)
	node := docker("run", "--detach", "--name", "node", "-e", "SHARDKV_NAME=node-1", "-e", "SHARDKV_LISTEN_UNPROTECTED=client,http,peer,gossip",
		"-v", "shardkv:/data", "-p", "127.0.0.1:7379:7379", "shardkv")
	healthy := docker("exec", "node", program, "status", "--check")
	e.run(t, node...)
	e.awaitSuccess(t, healthy...)
	must(t, e.published(t, 7379).Set(t.Context(), "greeting", "hello", 0).Err())
	if archive := e.run(t, docker("cp", "node:/etc/ssl/certs/ca-certificates.crt", "-")...); !strings.Contains(archive, "BEGIN CERTIFICATE") {
		t.Error("the image has no certificates of authorities")
	}
	volume := e.inspect(t, "node", "(index .Mounts 0).Source")
	if owner := e.run(t, "machine-0", "stat", "-c", "%u", volume+"/shardkv"); owner != "65532" {
		t.Errorf("user %s owns the data", owner)
	}
	e.run(t, docker("stop", "node")...)
	e.wantCleanExit(t, "node")

	e.run(t, docker("rm", "node")...)
	e.run(t, node...)
	e.awaitSuccess(t, healthy...)
	wantGreeting(t, e.published(t, 7379))

	e.run(t, docker("run", "--detach", "--name", "dev", "shardkv", "dev")...)
	e.awaitSuccess(t, docker("exec", "dev", program, "status", "--check")...)
	e.run(t, docker("exec", "dev", program, "set", "greeting", "hello")...)
	e.run(t, docker("stop", "dev")...)
	e.wantCleanExit(t, "dev")
}

// TestCompose follows "Run three nodes with Compose".
func TestCompose(t *testing.T) {
	e := start(t, options{})
	nodes := []string{"shardkv-node-1-1", "shardkv-node-2-1", "shardkv-node-3-1"}
	e.run(t, compose("up", "--wait")...)
	await(t, "three nodes at rest", func() error { return e.atRest(nodes[0], len(nodes)) })
	e.wantAllOpenFiles(t, nodes[0])
	must(t, e.published(t, 7379).Set(t.Context(), "greeting", "hello", 0).Err())
	for _, port := range []int{7379, 7389, 7399} {
		wantGreeting(t, e.published(t, port))
	}
	e.awaitSuccess(t, compose("exec", "backup", program, "backup", "verify", "/data/points")...)

	const addressField = ".NetworkSettings.Networks.shardkv_default.IPAddress"
	before := e.inspect(t, nodes[0], addressField)
	e.run(t, compose("stop")...)
	for _, container := range append(nodes, "shardkv-backup-1") {
		e.wantCleanExit(t, container)
	}

	// Another network takes the old addresses, so the new containers get other ones.
	subnet := e.run(t, docker("network", "inspect", "--format", "{{(index .IPAM.Config 0).Subnet}}", "shardkv_default")...)
	e.run(t, compose("down")...)
	e.run(t, docker("network", "create", "--subnet", subnet, "other")...)
	e.run(t, compose("up", "--wait")...)
	if e.inspect(t, nodes[0], addressField) == before {
		t.Errorf("the address is still %s", before)
	}
	wantGreeting(t, e.published(t, 7399))
}

// atRest returns nil if so many nodes hold groups, and nothing is wrong or planned.
func (e *environment) atRest(container string, nodes int) error {
	out, err := e.try(docker("exec", container, program, "status", "--check", "-o", "json")...)
	if err != nil {
		return err
	}
	var status api.Status
	if err := json.Unmarshal([]byte(out), &status); err != nil {
		return err
	}
	holders := 0
	for _, member := range status.Members {
		if member.Auto && len(member.Groups) > 0 {
			holders++
		}
	}
	// The file leaves TLS off, which is worth a warning.
	unexpected := func(warning string) bool { return !strings.Contains(warning, "unprotected") }
	if holders != nodes || len(status.Plan)+len(status.Migrations) > 0 || slices.ContainsFunc(status.Warnings, unexpected) {
		return fmt.Errorf("not at rest: %s", out)
	}
	return nil
}

// wantAllOpenFiles checks that a container may open as many files as the engine, which has this process's hard limit.
func (e *environment) wantAllOpenFiles(t *testing.T, container string) {
	t.Helper()
	var host syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &host))
	limits := e.run(t, "machine-0", "cat", "/proc/"+e.inspect(t, container, ".State.Pid")+"/limits")
	soft, err := strconv.ParseUint(regexp.MustCompile(`Max open files +(\S+)`).FindStringSubmatch(limits)[1], 10, 64)
	must(t, err)
	if soft < host.Max-1 { // Go raises its soft limit to one below the hard one.
		t.Errorf("%s may open %d files, and the host allows %d", container, soft, host.Max)
	}
}
