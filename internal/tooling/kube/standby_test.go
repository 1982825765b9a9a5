//go:build kube && linux

package kube

import (
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/tooling/manual"
)

const standbyValues = `
resources: {requests: {cpu: 50m}}
backup:
  destination: s3://backups/shop
  every: 5s
  envFrom: [{secretRef: {name: bucket}}]
`

// TestStandby runs the commands of docs/standby.md, with a namespace for each site.
func TestStandby(t *testing.T) {
	const first, second, destination = "default", "second", "s3://backups/shop"
	page := filepath.Join(checkout, "docs", "standby.md")
	setUp, err := manual.Section(page, "Set it up with Helm", 1)
	must(t, err)
	switchOver, err := manual.Section(page, "Switch over", 1)
	must(t, err)

	e := start(t, options{machines: 2})
	e.startBucket(t)
	values := e.file(t, standbyValues)
	files := strings.NewReplacer("values.yaml", values, "secret.yaml", e.file(t, ""), "$BACKUP_DEST", destination)
	// at runs a script at a site. Later commands go there too.
	at := func(site, script string) {
		e.run(t, "kubectl", "config", "set-context", "--current", "--namespace", site)
		t.Log(e.run(t, "bash", "-euo", "pipefail", "-c", files.Replace(script)))
	}
	var a access
	var ws *writers
	step(t, "install the primary", func() {
		a = e.install(t, "-f", values)
		ws = e.startWriters(t, a)
		e.awaitPoint(t, destination)
	})
	step(t, "install the standby", func() {
		e.run(t, "kubectl", "create", "namespace", second)
		at(first, "kubectl get secret bucket -o yaml | sed '/^  namespace:/d' | kubectl create -f - --namespace "+second)
		primaryKey := e.secret(t, "shardkv", "gossip-key")
		atPrimary, atStandby, _ := strings.Cut(setUp[0], "\n")
		at(first, atPrimary)
		at(second, atStandby)
		if e.secret(t, "shardkv", "gossip-key") == primaryKey {
			t.Error("both sites have the same gossip key")
		}
		e.awaitSuccess(t, inPod("shardkv-backup-0", "standby", "check", destination)...)
		e.awaitSettled(t, 3)
		ws.check(t, a)
	})

	const inBackupPod = "kubectl exec shardkv-backup-0 -- "
	demote, promote, _ := strings.Cut(switchOver[0], "\n")
	for _, sites := range [][2]string{{first, second}, {second, first}} {
		from, to := sites[0], sites[1]
		step(t, "switch over to "+to, func() {
			at(from, inBackupPod+demote)
			e.refuses(t, "READONLY", inPod("shardkv-0", "get", "greeting")...)
			e.expectNoCrashes(t)
			at(to, inBackupPod+promote)
			ws.stop()
			ws.takeErrors(t) // The old primary has refused them.
			a.service = "shardkv." + to
			ws.resume(t, a)
			ws.check(t, a)
			e.awaitPoint(t, destination)
		})
	}
}
