//go:build kube && linux

package kube

import (
	"errors"
	"path/filepath"
	"testing"
)

const manifest = "deploy/kubernetes.yaml"

// startRelease returns an environment in which the last release's manifest runs under writers.
func startRelease(t *testing.T, machines int) (e *environment, a access, ws *writers) {
	t.Helper()
	e = start(t, options{machines: machines})
	a = access{service: "shardkv", password: "sesame"}
	step(t, "install the release", func() {
		old := e.addRelease(t)
		e.run(t, "kubectl", "create", "secret", "generic", "shardkv", "--from-literal=password="+a.password)
		e.run(t, "kubectl", "apply", "-f", old)
		e.awaitOutput(t, "3", "kubectl", "get", "statefulset", "shardkv", "-o", "jsonpath={.status.readyReplicas}")
		ws = e.startWriters(t, a)
		e.awaitPoint(t, "/data/points")
	})
	return e, a, ws
}

// TestManifestOverTheLastRelease follows "Run without Helm".
func TestManifestOverTheLastRelease(t *testing.T) {
	e, a, ws := startRelease(t, 4)
	step(t, "apply", func() {
		e.run(t, "kubectl", "apply", "--validate=strict", "--warnings-as-errors", "-f", manifest)
		e.run(t, "deploy/kubernetes-update.sh", "--namespace", "default") // It waits for the rolling update.
		e.awaitSettled(t, 3)
		e.run(t, inPod("shardkv-0", "upgrade", "finalize")...)
		ws.check(t, a)
		e.awaitPoint(t, "/data/points")
	})
	step(t, "scale to 4", func() {
		e.scale(t, 4)
		e.awaitSettled(t, 4)
		ws.check(t, a)
	})
	step(t, "a pod that is drained by hand begins afresh", func() {
		before := e.containers(t, nodePods)
		e.run(t, inPod("shardkv-0", "node", "drain", "shardkv-3", "--wait")...)
		await(t, "its next start", func() error {
			if e.containers(t, nodePods) == before {
				return errors.New("the drained node still runs")
			}
			return nil
		})
		e.awaitSettled(t, 4)
		ws.check(t, a)
	})
	step(t, "apply again, which drains the fourth", func() {
		e.run(t, "kubectl", "apply", "-f", manifest)
		e.awaitSettled(t, 3)
		ws.check(t, a)
		e.expectNoCrashes(t)
	})
	step(t, "delete, which takes the service account first, and apply", func() {
		ws.stop()
		e.run(t, "kubectl", "delete", "-f", manifest)
		e.awaitPods(t, 0)
		e.run(t, "kubectl", "apply", "-f", manifest)
		e.awaitPods(t, 3)
		e.verify(t, a, ws.keys())
	})
}

// TestChartOverTheLastRelease follows the move to Helm in "Run without Helm".
func TestChartOverTheLastRelease(t *testing.T) {
	e, a, ws := startRelease(t, 3)
	step(t, "move to Helm", func() {
		e.run(t, "kubectl", "delete", "statefulset", "shardkv", "shardkv-backup", "--cascade=orphan")
		e.run(t, "helm", "install", "shardkv", chart, "-f", filepath.Join(chart, "values-plain.yaml"), "--take-ownership", quickValues)
		e.awaitSettled(t, 3)
		e.run(t, inPod("shardkv-0", "upgrade", "finalize")...)
		ws.check(t, a)
		e.awaitPoint(t, "/data/points")
	})
	step(t, "switch TLS on", func() {
		ws.stop()
		e.scale(t, 0)
		e.awaitPods(t, 0)
		e.run(t, "helm", "upgrade", "shardkv", chart, "--reset-values", "--take-ownership", quickValues)
		e.scale(t, 3)
		e.awaitSettled(t, 3)
		a = access{"shardkv", "app", e.secret(t, "shardkv-client", "password"), e.secret(t, "shardkv-client", "ca.pem")}
		ws.resume(t, a)
		ws.check(t, a)
		e.awaitPoint(t, "/data/points")
	})
}
