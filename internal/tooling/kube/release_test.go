//go:build kube && linux

package kube

import (
	"errors"
	"slices"
	"testing"
)

// TestLostMachine runs the last release's manifest, so it tests the environment and the writers more than this checkout.
func TestLostMachine(t *testing.T) {
	e := startWithoutImage(t, options{machines: 3})
	manifest := e.addRelease(t)
	e.run(t, "kubectl", "create", "secret", "generic", "shardkv", "--from-literal=password=sesame")
	e.run(t, "kubectl", "apply", "-f", manifest)
	healthy := []string{"kubectl", "get", "pdb", "shardkv", "-o", "jsonpath={.status.currentHealthy}"}
	e.awaitOutput(t, "3", healthy...)
	a := access{service: "shardkv", password: "sesame"}
	ws := e.startWriters(t, a)
	ws.check(t, a)

	e.kill(t, "machine-2")
	e.awaitOutput(t, "2", healthy...)
	ws.awaitProgress(t)
	e.boot(t, "machine-2")
	e.awaitOutput(t, "3", healthy...)
	ws.awaitProgress(t)
	ws.takeErrors(t) // The service leads to the lost pod until Kubernetes notices.
	e.verify(t, a, ws.keys())

	// The writers must notice a lost write, and an error.
	client := e.client(a)
	defer client.Close()
	keys := ws.keys()
	must(t, client.Del(t.Context(), keys[0]).Err())
	if lost := e.lostKeys(t, a, keys); !slices.Equal(lost, keys[:1]) {
		t.Errorf("lost keys: got %q, want %q", lost, keys[:1])
	}
	e.run(t, "kubectl", "scale", "statefulset", "shardkv", "--replicas=0")
	e.run(t, "kubectl", "wait", "pods", "--for=delete", "-l", "app.kubernetes.io/name=shardkv", "--timeout=5m")
	await(t, "an error without any pod", func() error {
		if len(ws.takeErrors(t)) == 0 {
			return errors.New("the writers saw none")
		}
		return nil
	})
}
