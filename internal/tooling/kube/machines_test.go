//go:build kube && linux

package kube

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"shardkv/node/api"
)

// TestSharedMachines follows "Survive the loss of a machine", with five pods on three machines.
func TestSharedMachines(t *testing.T) {
	e := start(t, options{machines: 3})
	var a access
	var ws *writers
	var status api.Status
	step(t, "install", func() {
		a = e.install(t, "--set=replicas=5,backup.enabled=false")
		status = e.awaitSettled(t, 5)
		if len(status.Warnings) > 0 {
			t.Errorf("warnings: %q", status.Warnings)
		}
		ws = e.startWriters(t, a)
	})
	step(t, "a machine with two pods dies", func() {
		pods := map[string]int{}
		var shared string
		for _, m := range status.Members {
			pods[m.Machine]++
			if pods[m.Machine] == 2 {
				shared = m.Machine
			}
		}
		e.kill(t, shared)
		e.awaitOutput(t, "3", "kubectl", "get", "pdb", "shardkv", "-o", "jsonpath={.status.currentHealthy}")
		ws.awaitProgress(t)
		e.verify(t, a, ws.keys())
		e.boot(t, shared)
		e.awaitSettled(t, 5)
		ws.stop()
	})
	step(t, "status warns while pods have only two machines", func() {
		e.run(t, "kubectl", "drain", "machine-3")
		e.awaitWarning(t, "span 2 machines")
		e.run(t, "kubectl", "uncordon", "machine-3")
		e.run(t, "kubectl", "delete", "pod", "shardkv-4")
		e.awaitWarning(t, "")
		e.verify(t, a, ws.keys())
	})
}

// awaitWarning waits until the warnings of status have a text, or with "" until there are none.
func (e *environment) awaitWarning(t *testing.T, want string) {
	t.Helper()
	await(t, fmt.Sprintf("the warning %q", want), func() error {
		out, err := e.try(inPod("shardkv-0", "status", "-o", "json")...)
		if err != nil {
			return err
		}
		var status api.Status
		must(t, json.Unmarshal([]byte(out), &status))
		if got := strings.Join(status.Warnings, "\n"); !strings.Contains(got, want) || want == "" && got != "" {
			return fmt.Errorf("the warnings are %q", got)
		}
		return nil
	})
}

// TestPreStopOnlyBelievesDeletions deletes parts of the manifest while one pod is down and another wants to stop.
func TestPreStopOnlyBelievesDeletions(t *testing.T) {
	e := start(t, options{machines: 1})
	a := access{service: "shardkv", password: "sesame"}
	var ws *writers
	keepsServing := func(duration time.Duration) {
		before := e.containers(t, nodePods)
		for end := time.Now().Add(duration); time.Now().Before(end); {
			ws.awaitProgress(t)
		}
		if e.containers(t, nodePods) != before {
			t.Error("a second pod has stopped")
		}
	}
	step(t, "apply", func() {
		e.run(t, "kubectl", "create", "secret", "generic", "shardkv", "--from-literal=password="+a.password)
		e.run(t, "kubectl", "apply", "-f", manifest)
		e.awaitSettled(t, 3)
		ws = e.startWriters(t, a)
	})
	step(t, "the StatefulSet is deleted without its pods", func() {
		e.run(t, "kubectl", "delete", "statefulset", "shardkv", "--cascade=orphan")
		e.run(t, "kubectl", "delete", "pod", "shardkv-2")
		e.run(t, "kubectl", "delete", "pod", "shardkv-1", "--wait=false")
		keepsServing(15 * time.Second)
	})
	step(t, "only the service account is deleted", func() {
		e.run(t, "kubectl", "delete", "serviceaccount", "shardkv")
		keepsServing(90 * time.Second)
		ws.stop()
	})
	step(t, "all is deleted", func() {
		e.run(t, "kubectl", "delete", "-f", manifest, "--ignore-not-found")
		e.run(t, "kubectl", "wait", "pod/shardkv-1", "--for=delete", "--timeout=3m")
	})
}
