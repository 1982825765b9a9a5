//go:build kube && linux

package kube

import (
	"cmp"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"shardkv/internal/tooling/manual"
)

// TestRestoreOnOneMachine follows "Restore after the loss of all nodes' volumes".
func TestRestoreOnOneMachine(t *testing.T) {
	e := start(t, options{machines: 1})
	var a access
	var ws *writers
	step(t, "install", func() {
		a = e.install(t)
		ws = e.startWriters(t, a)
		ws.check(t, a)
		ws.stop()
		e.awaitPoint(t, "/data/points")
	})
	list := inPod("shardkv-backup-0", "backup", "list", "/data/points")
	var points string
	loseVolumes := func() {
		e.scale(t, 0)
		e.awaitPods(t, 0)
		points = e.run(t, list...)
		e.run(t, "kubectl", "delete", "pvc", nodePods)
		e.scale(t, 3)
		e.awaitPods(t, 3)
		if keys := ws.keys(); len(e.lostKeys(t, a, keys)) != len(keys) {
			t.Error("the new cluster has old keys")
		}
	}
	step(t, "lose the volumes", loseVolumes)
	step(t, "the backup pod leaves the points alone, also after a restart", func() {
		for range 2 {
			await(t, "the backup pod to meet the new cluster", func() error {
				log, err := e.try("kubectl", "logs", "shardkv-backup-0")
				if err == nil && !strings.Contains(log, "needs a new destination") {
					err = errors.New(log)
				}
				return err
			})
			e.expectNoCrashes(t)
			if now := e.run(t, list...); now != points {
				t.Errorf("the points were:\n%s\nand are:\n%s", points, now)
			}
			e.run(t, "kubectl", "delete", "pod", "shardkv-backup-0")
		}
	})
	step(t, "a stray key stops the restore", func() {
		e.run(t, inPod("shardkv-0", "set", "stray", "key")...)
		e.refuses(t, "not empty", restoreCommand(t)...)
		e.run(t, inPod("shardkv-0", "del", "stray")...)
	})
	step(t, "restore", func() {
		e.restore(t, "/data/points-2")
		e.verify(t, a, ws.keys())
		e.refuses(t, "not empty", restoreCommand(t)...)
	})
	step(t, "a second loss is restored from the second destination", func() {
		ws.resume(t, a)
		ws.awaitProgress(t)
		ws.stop()
		e.awaitPoint(t, "/data/points-2")
		loseVolumes()
		e.restore(t, "/data/points-2-2")
		e.verify(t, a, ws.keys())
	})
	step(t, "larger volumes, as the refusal says", func() {
		before := e.containers(t, nodePods)
		e.run(t, "kubectl", "delete", "statefulset", "shardkv", "--cascade=orphan")
		e.upgrade(t, "--set", "storage.size=30Gi")
		e.awaitSettled(t, 3)
		if e.containers(t, nodePods) != before {
			t.Error("a node has restarted")
		}
	})
	step(t, "a second release ends with its namespace", func() {
		e.run(t, "helm", "uninstall", "shardkv")
		e.run(t, "helm", "install", "other", chart, "--namespace=other", "--create-namespace", "--wait", quickValues)
		e.run(t, "kubectl", "--namespace=other", "exec", "other-shardkv-0", "--", "shardkv", "set", "greeting", "hello")
		e.run(t, "kubectl", "delete", "namespace", "other", "--timeout=3m")
	})
}

// TestRestoreFromABucket also loses the backup's volume and the secrets, and restores with a Job.
func TestRestoreFromABucket(t *testing.T) {
	e := start(t, options{machines: 2})
	e.startBucket(t)
	const values = "--set=backup.destination=s3://backups/first,backup.envFrom[0].secretRef.name=bucket"
	var ws *writers
	step(t, "install", func() {
		ws = e.startWriters(t, e.install(t, values))
		ws.stop()
		e.awaitPoint(t, "s3://backups/first")
	})
	step(t, "lose everything, and restore", func() {
		e.run(t, "helm", "uninstall", "shardkv")
		e.run(t, "kubectl", "delete", "pvc", "--all")
		e.run(t, "kubectl", "delete", "secret", "shardkv", "shardkv-client")
		a := e.install(t, values)
		e.run(t, "kubectl", "create", "job", "restore", "--from", "cronjob/shardkv-restore")
		e.run(t, "kubectl", "wait", "job/restore", "--for", "condition=complete", "--timeout", "5m")
		e.upgrade(t, "--set=backup.destination=s3://backups/second")
		e.awaitPoint(t, "s3://backups/second")
		e.verify(t, a, ws.keys())
		e.expectNoCrashes(t)
	})
}

// restoreCommand returns the manual's steps.
func restoreCommand(t *testing.T) []string {
	t.Helper()
	steps, err := manual.Section(filepath.Join(checkout, "docs", "containers.md"), "Restore after the loss of all nodes' volumes", 1)
	must(t, err)
	return []string{"bash", "-c", steps[0]}
}

// restore takes the manual's steps, which must lead to a new destination.
func (e *environment) restore(t *testing.T, newDestination string) {
	t.Helper()
	t.Log(e.run(t, restoreCommand(t)...))
	e.awaitPoint(t, newDestination)
}

// startBucket runs SeaweedFS beside the control plane, with the bucket "backups". The secret "bucket" has its variables.
func (e *environment) startBucket(t *testing.T) {
	t.Helper()
	const host, port, key = "10.77.0.1", "8333", "test"
	weed, err := exec.LookPath(cmp.Or(os.Getenv("SHARDKV_WEED"), "weed"))
	must(t, err)
	dir, err := os.MkdirTemp(e.dir, "bucket-")
	must(t, err)
	users := e.file(t, `{"identities":[{"name":"test","actions":["Admin"],"credentials":[{"accessKey":"test","secretKey":"test"}]}]}`)
	server := e.command(t.Context(), "env", "-C", dir, weed, "-logtostderr", "server", "-dir=.", "-ip="+host,
		"-master.telemetry=false", "-master.volumeSizeLimitMB=64", "-volume.max=32", "-filer.localSocket=filer.sock",
		"-s3", "-s3.port="+port, "-s3.config="+users, "-s3.port.iceberg=0", "-s3.localSocket=s3.sock")
	must(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // The end of the test has killed it.

	client, err := minio.New(host+":"+port, &minio.Options{Creds: credentials.NewStaticV4(key, key, ""), Transport: &http.Transport{DialContext: e.dial}})
	must(t, err)
	await(t, "the bucket", func() error { return client.MakeBucket(t.Context(), "backups", minio.MakeBucketOptions{}) })
	e.run(t, "kubectl", "create", "secret", "generic", "bucket", "--from-literal=AWS_ENDPOINT_URL=http://"+host+":"+port,
		"--from-literal=AWS_ACCESS_KEY_ID="+key, "--from-literal=AWS_SECRET_ACCESS_KEY="+key)
}
