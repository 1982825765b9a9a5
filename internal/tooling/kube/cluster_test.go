//go:build kube && linux

package kube

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"shardkv/node/api"
)

const (
	chart    = "deploy/helm/shardkv"
	nodePods = "--selector=app.kubernetes.io/name=shardkv"
	// quickValues shorten waits, and let pods fit on a host with few cores.
	quickValues = "--set=config.cluster.rebalance_after=5s,backup.every=5s,resources.requests.cpu=50m"
)

// step runs a part of a scenario, and ends the test if that fails. Unlike a subtest, it lets writers go on.
func step(t *testing.T, name string, run func()) {
	t.Helper()
	began := time.Now()
	run()
	if t.Failed() {
		t.Fatalf("failed: %s", name)
	}
	t.Logf("== %s (%v)", name, time.Since(began).Round(time.Second))
}

// install installs the chart under restricted pod security, and returns the login of programs.
func (e *environment) install(t *testing.T, flags ...string) access {
	t.Helper()
	e.run(t, "kubectl", "label", "--overwrite", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
	e.run(t, append([]string{"helm", "install", "shardkv", chart, quickValues, "--wait"}, flags...)...)
	return access{
		service:  "shardkv",
		user:     e.secret(t, "shardkv-client", "username"),
		password: e.secret(t, "shardkv-client", "password"),
		ca:       e.secret(t, "shardkv-client", "ca.pem"),
	}
}

// upgrade does not wait for the pods.
func (e *environment) upgrade(t *testing.T, flags ...string) {
	t.Helper()
	e.run(t, append([]string{"helm", "upgrade", "shardkv", chart, "--reuse-values"}, flags...)...)
}

// refuses runs a command that must fail with a text.
func (e *environment) refuses(t *testing.T, text string, args ...string) {
	t.Helper()
	if _, err := e.try(args...); err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("%q: got %v, want a refusal with %q", args, err, text)
	}
}

func (e *environment) secret(t *testing.T, name, key string) string {
	t.Helper()
	path := "jsonpath={.data." + strings.ReplaceAll(key, ".", `\.`) + "}"
	value, err := base64.StdEncoding.DecodeString(e.run(t, "kubectl", "get", "secret", name, "-o", path))
	must(t, err)
	return string(value)
}

func (e *environment) patchSecret(t *testing.T, name string, data map[string]string) {
	t.Helper()
	patch, err := json.Marshal(map[string]any{"stringData": data})
	must(t, err)
	e.run(t, "kubectl", "patch", "secret", name, "--patch", string(patch))
	// A kubelet updates the files within two minutes, or at once if the pod changes.
	e.run(t, "kubectl", "annotate", "pods", "--all", "--overwrite", "changed="+time.Now().Format(time.RFC3339Nano))
}

// inPod returns the command line that runs shardkv in a pod.
func inPod(pod string, args ...string) []string {
	return append([]string{"kubectl", "exec", pod, "--", "shardkv"}, args...)
}

func (e *environment) scale(t *testing.T, replicas int) {
	t.Helper()
	e.run(t, "kubectl", "scale", "statefulset", "shardkv", "--replicas", strconv.Itoa(replicas))
}

// awaitPods waits until exactly so many pods exist, and all are ready and up to date.
func (e *environment) awaitPods(t *testing.T, replicas int) {
	t.Helper()
	if replicas > 0 {
		e.run(t, "kubectl", "rollout", "status", "statefulset", "shardkv")
	}
	const path = `jsonpath={range .items[*]}{.metadata.deletionTimestamp}{.status.conditions[?(@.type=="Ready")].status}{end}`
	e.awaitOutput(t, strings.Repeat("True", replicas), "kubectl", "get", "pods", nodePods, "-o", path)
}

// awaitSettled is awaitPods, after which each node must hold data, with nothing left to do or to report.
func (e *environment) awaitSettled(t *testing.T, replicas int) (status api.Status) {
	t.Helper()
	e.awaitPods(t, replicas)
	await(t, "a settled cluster", func() error {
		out, err := e.try(inPod("shardkv-0", "status", "-o", "json")...)
		if err != nil {
			return err
		}
		status = api.Status{}
		must(t, json.Unmarshal([]byte(out), &status))
		idle := slices.ContainsFunc(status.Members, func(m api.Member) bool { return len(m.Groups) == 0 })
		if len(status.Members) != replicas || idle || len(status.Plan)+len(status.Migrations)+len(status.Problems) > 0 {
			return fmt.Errorf("members %+v, plan %+v, problems %q", status.Members, status.Plan, status.Problems)
		}
		return nil
	})
	return status
}

// containers returns what changes whenever a container of the selected pods starts again.
func (e *environment) containers(t *testing.T, selector string) string {
	t.Helper()
	return e.run(t, "kubectl", "get", "pods", selector, "-o", "jsonpath={.items[*].status.containerStatuses[*].containerID}")
}

// expectNoCrashes fails the test if a container of a present pod has been restarted.
func (e *environment) expectNoCrashes(t *testing.T) {
	t.Helper()
	const path = `jsonpath={range .items[*]}{.metadata.name}={.status.containerStatuses[*].restartCount} {end}`
	for pod := range strings.FieldsSeq(e.run(t, "kubectl", "get", "pods", "-o", path)) {
		if !strings.HasSuffix(pod, "=0") {
			t.Errorf("restarts of %s", pod)
		}
	}
}

// awaitPoint waits for a restore point that has all writes so far.
func (e *environment) awaitPoint(t *testing.T, destination string) {
	t.Helper()
	now := time.Now()
	await(t, "a restore point in "+destination, func() error {
		out, err := e.try(inPod("shardkv-backup-0", "backup", "list", destination, "-o", "json")...)
		if err != nil {
			return err
		}
		var points []struct{ Time time.Time }
		must(t, json.Unmarshal([]byte(out), &points))
		if len(points) == 0 || points[len(points)-1].Time.Before(now) {
			return fmt.Errorf("none of %d is new", len(points))
		}
		return nil
	})
}

// podAddresses returns the IP addresses of the nodes.
func (e *environment) podAddresses(t *testing.T) []string {
	t.Helper()
	return strings.Fields(e.run(t, "kubectl", "get", "pods", nodePods, "-o", "jsonpath={.items[*].status.podIP}"))
}
