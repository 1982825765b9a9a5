//go:build kube && linux

package kube

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// TestUpdates follows "Run on Kubernetes", with an image that is loaded and not pushed.
func TestUpdates(t *testing.T) {
	e := start(t, options{machines: 4, gates: "PodTopologyLabelsAdmission=true"})
	var a access
	var ws *writers
	settled := func() {
		e.awaitSettled(t, 3)
		ws.check(t, a)
	}
	step(t, "install", func() {
		a = e.install(t)
		e.run(t, inPod("shardkv-0", "set", "greeting", "hello")...)
		status := e.awaitSettled(t, 3)
		if len(status.Warnings) > 0 || status.Members[0].Zone == "" {
			t.Errorf("warnings %q, zone %q", status.Warnings, status.Members[0].Zone)
		}
		e.expectProtection(t, a)
		ws = e.startWriters(t, a)
		e.awaitPoint(t, "/data/points")
		e.expectNoCrashes(t)
	})
	step(t, "upgrades that Kubernetes or the nodes cannot follow", func() {
		upgrade := []string{"helm", "upgrade", "shardkv", chart, "--reuse-values", "--set"}
		e.refuses(t, "--cascade=orphan", append(upgrade, "storage.size=30Gi")...)
		e.refuses(t, "--replicas 0", append(upgrade, "tls.enabled=false")...)
	})
	step(t, "upgrade", func() {
		e.buildImage(t, e.source, staticBinary(t), "shardkv:next")
		e.upgrade(t, "--set=image.tag=next,config.client.max_clients=777")
		settled()
		admin := e.client(access{a.service, "admin", e.secret(t, "shardkv", "admin-password"), a.ca})
		defer admin.Close()
		if got := admin.ConfigGet(t.Context(), "maxclients"); got.Val()["maxclients"] != "777" {
			t.Errorf("the changed setting: %v", got)
		}
	})
	step(t, "upgrade while one pod is down", func() {
		machines := []string{"machine-1", "machine-2", "machine-3", "machine-4"}
		e.run(t, append([]string{"kubectl", "cordon"}, machines...)...)
		e.run(t, "kubectl", "delete", "pod", "shardkv-0")
		before := e.containers(t, nodePods)
		e.upgrade(t, "--set=config.client.max_clients=778")
		e.run(t, "kubectl", "wait", "pod/shardkv-2", "--for=jsonpath={.metadata.deletionTimestamp}")
		for end := time.Now().Add(20 * time.Second); time.Now().Before(end); {
			ws.awaitProgress(t)
		}
		if e.containers(t, nodePods) != before {
			t.Error("a second pod has stopped")
		}
		e.run(t, append([]string{"kubectl", "uncordon"}, machines...)...)
		settled()
	})
	step(t, "two pods deleted together", func() {
		e.run(t, "kubectl", "delete", "pod", "shardkv-0", "shardkv-1")
		settled()
	})
	step(t, "a machine drained", func() {
		machine := e.run(t, "kubectl", "get", "pod", "shardkv-1", "-o", "jsonpath={.spec.nodeName}")
		e.run(t, "kubectl", "drain", machine)
		settled()
		e.run(t, "kubectl", "uncordon", machine)
	})
	step(t, "changed passwords", func() {
		e.awaitPoint(t, "/data/points")
		const all = "--selector=app.kubernetes.io/name"
		before := e.containers(t, all)
		next := a
		next.password = "next-of-app"
		oldAdmin := e.secret(t, "shardkv", "admin-password")
		e.patchSecret(t, "shardkv", map[string]string{"app-password": a.password + "\n" + next.password, "admin-password": oldAdmin + "\nnext-of-admin"})
		e.awaitLogin(t, next, true)
		e.awaitLogin(t, a, true)
		ws.check(t, a)

		e.patchSecret(t, "shardkv-client", map[string]string{"password": next.password})
		ws.resume(t, next)
		e.patchSecret(t, "shardkv", map[string]string{"app-password": next.password, "admin-password": "next-of-admin"})
		e.awaitLogin(t, a, false)
		a = next
		e.awaitPoint(t, "/data/points")
		if e.containers(t, all) != before {
			t.Error("a container has restarted")
		}
		settled()
	})
	step(t, "the passwords outlast an upgrade and a restart", func() {
		e.upgrade(t)
		e.run(t, "kubectl", "rollout", "restart", "statefulset", "shardkv")
		settled()
		if got := e.secret(t, "shardkv-client", "password"); got != a.password {
			t.Errorf("programs get the password %q", got)
		}
		e.expectNoCrashes(t)
	})
}

// expectProtection checks that a program needs TLS and its password, and cannot flush.
func (e *environment) expectProtection(t *testing.T, a access) {
	t.Helper()
	for _, c := range []struct {
		access  access
		command string
		want    string
	}{
		{a, "FLUSHALL", "NOPERM"},
		{access{service: a.service, ca: a.ca}, "DBSIZE", "NOAUTH"},
		{access{service: a.service, user: a.user, password: a.password}, "DBSIZE", ""},
	} {
		client := e.client(c.access)
		if err := client.Do(t.Context(), c.command).Err(); err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%s as %q: got %v, want an error %s", c.command, c.access.user, err, c.want)
		}
		client.Close()
	}
	machines := strings.Fields(e.run(t, "kubectl", "get", "pods", nodePods, "-o", "jsonpath={.items[*].spec.nodeName}"))
	if slices.Sort(machines); len(slices.Compact(machines)) != 3 {
		t.Errorf("nodes share a machine: %q", machines)
	}
}

// awaitLogin waits until every node accepts a login, or refuses it.
func (e *environment) awaitLogin(t *testing.T, a access, accepted bool) {
	t.Helper()
	for _, address := range e.podAddresses(t) {
		a.service = address
		await(t, "the change of a password at "+address, func() error {
			client := e.client(a)
			defer client.Close()
			err := client.Ping(t.Context()).Err()
			if accepted && err == nil || !accepted && redis.HasErrorPrefix(err, "WRONGPASS") {
				return nil
			}
			return fmt.Errorf("the login gave: %v", err)
		})
	}
}
