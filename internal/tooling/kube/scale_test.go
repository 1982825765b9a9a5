//go:build kube && linux

package kube

import (
	"math/rand/v2"
	"strconv"
	"testing"
)

func TestScaling(t *testing.T) {
	e := start(t, options{machines: 5})
	var a access
	var ws *writers
	settled := func(replicas int) {
		e.awaitSettled(t, replicas)
		ws.check(t, a)
		e.expectNoCrashes(t)
	}
	step(t, "install, and load 200 MB", func() {
		// Restore points would copy the data again after each move.
		a = e.install(t, "--set=replicas=3,backup.enabled=false")
		ws = e.startWriters(t, a)
		e.load(t, a)
	})
	step(t, "3 to 5", func() {
		e.scale(t, 5)
		settled(5)
	})
	step(t, "an upgrade keeps 5", func() {
		e.upgrade(t)
		if got := e.run(t, "kubectl", "get", "statefulset", "shardkv", "-o", "jsonpath={.spec.replicas}"); got != "5" {
			t.Errorf("%s replicas", got)
		}
	})
	step(t, "5 to 3", func() {
		e.scale(t, 3)
		settled(3)
	})
	step(t, "3 to 5 on the old volumes, by a changed value", func() {
		e.upgrade(t, "--set=replicas=5", "--force-conflicts")
		settled(5)
		e.verifyLoad(t, a)
	})
	step(t, "to 0 and back", func() {
		ws.stop()
		e.scale(t, 0)
		e.awaitPods(t, 0)
		e.scale(t, 5)
		e.awaitPods(t, 5)
		ws.resume(t, a)
		settled(5)
	})
	step(t, "uninstall and install", func() {
		ws.stop()
		e.run(t, "helm", "uninstall", "shardkv")
		e.awaitPods(t, 0)
		e.install(t, "--set=backup.enabled=false")
		ws.resume(t, a)
		settled(5)
		e.verifyLoad(t, a)
	})
}

const (
	loadKeys      = 2000
	loadValueSize = 100_000
)

// loadItem returns a key, and a value that cannot be compressed.
func loadItem(i int) (key, value string) {
	key = "load:" + strconv.Itoa(i)
	var seed [32]byte
	copy(seed[:], key)
	bytes := make([]byte, loadValueSize)
	rand.NewChaCha8(seed).Read(bytes)
	return key, string(bytes)
}

func (e *environment) load(t *testing.T, a access) {
	t.Helper()
	client := e.client(a)
	defer client.Close()
	for i := range loadKeys {
		key, value := loadItem(i)
		must(t, client.Set(t.Context(), key, value, 0).Err())
	}
}

func (e *environment) verifyLoad(t *testing.T, a access) {
	t.Helper()
	client := e.client(a)
	defer client.Close()
	for i := range loadKeys {
		key, want := loadItem(i)
		if got, err := client.Get(t.Context(), key).Result(); got != want {
			t.Fatalf("%s has %d other bytes: %v", key, len(got), err)
		}
	}
}
