//go:build kube && linux

package kube

import (
	"path/filepath"
	"testing"

	"shardkv/internal/tooling/harness"
)

// secrets returns the data of both generated secrets.
func (e *environment) secrets(t *testing.T) string {
	t.Helper()
	return e.run(t, "kubectl", "get", "secrets", "shardkv", "shardkv-client", "-o", "jsonpath={.items[*].data}")
}

func TestSecretsStay(t *testing.T) {
	e := start(t, options{machines: 1})
	const noPods = "--set=replicas=0,backup.enabled=false"
	var want string
	unchanged := func() {
		t.Helper()
		if e.secrets(t) != want {
			t.Error("the secrets have changed")
		}
	}
	step(t, "an upgrade from the last release's chart adopts them", func() {
		source, err := harness.ReleaseSource(harness.LastRelease)
		must(t, err)
		e.run(t, "kubectl", "label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
		e.run(t, "helm", "install", "shardkv", filepath.Join(source, chart), noPods)
		want = e.secrets(t)
		e.upgrade(t)
		unchanged()
		e.run(t, "helm", "upgrade", "shardkv", filepath.Join(source, chart), "--reuse-values") // the way back
		unchanged()
		e.upgrade(t)
	})
	step(t, "a rollback keeps a changed password", func() {
		e.upgrade(t, "--set=config.client.max_clients=777")
		for name, key := range map[string]string{"shardkv": "app-password", "shardkv-client": "password"} {
			e.run(t, "kubectl", "patch", "secret", name, "--patch", `{"stringData":{"`+key+`":"not-leaked"}}`)
		}
		want = e.secrets(t)
		e.run(t, "helm", "rollback", "shardkv")
		unchanged()
	})
	step(t, "uninstall and install", func() {
		e.run(t, "helm", "uninstall", "shardkv")
		e.run(t, "helm", "install", "shardkv", chart, noPods)
		unchanged()
		e.refuses(t, "NotFound", "kubectl", "get", "role", "shardkv-secrets")
	})
	step(t, "a new user gets a password, also while the machine is cordoned", func() {
		e.run(t, "kubectl", "cordon", "machine-1")
		e.upgrade(t, "--set=users.billing.access=read")
		e.run(t, "kubectl", "uncordon", "machine-1")
		if e.secret(t, "shardkv", "billing-password") == "" || e.secret(t, "shardkv", "app-password") != "not-leaked" {
			t.Error("the new password is missing, or an old one has changed")
		}
		e.run(t, "helm", "uninstall", "shardkv")
		e.run(t, "kubectl", "delete", "secrets", "shardkv", "shardkv-client")
	})
	apply := func(flags string) {
		e.run(t, "bash", "-o", "pipefail", "-c", "helm template shardkv "+chart+" "+flags+" | kubectl apply -f -")
		e.run(t, "kubectl", "wait", "jobs", "--all", "--for=condition=complete", "--timeout=5m")
	}
	step(t, "helm template is applied three times", func() {
		apply(noPods)
		want = e.secrets(t)
		apply(noPods)
		apply(noPods + ",podLabels.changed=yes")
		unchanged()
	})
	step(t, "the Job can touch no other secret", func() {
		const account = "--as=system:serviceaccount:default:shardkv-secrets"
		e.refuses(t, "forbidden", "kubectl", account, "get", "secrets")
		e.refuses(t, "forbidden", "kubectl", account, "create", "secret", "generic", "other")
	})
}
