//go:build e2e

package e2e

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// pods is a cluster of five nodes that stand for a StatefulSet, and a mock of the API that describes it.
type pods struct {
	*harness.Cluster
	t        *testing.T
	replicas atomic.Int64
	server   *httptest.Server
	account  string
}

func newPods(t *testing.T) *pods {
	specs := harness.Automatic(5)
	for i := range specs {
		specs[i].Name = fmt.Sprint("kv-", i)
		specs[i].Zone = ""
		specs[i].Flags = []string{"--reset-if-drained"}
	}
	settings := harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3, RebalanceAfter: "1s"}
	p := &pods{Cluster: newCluster(t, settings, specs...), t: t, account: t.TempDir()}
	p.server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"kind":"StatefulSet","spec":{"replicas":%d}}`, p.replicas.Load())
	}))
	t.Cleanup(p.server.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.server.Certificate().Raw})
	for name, text := range map[string]string{"ca.crt": string(ca), "token": "secret", "namespace": "test"} {
		must(t, os.WriteFile(filepath.Join(p.account, name), []byte(text), 0o600))
	}
	must(t, p.Start())
	awaitRest(t, p.Cluster)
	return p
}

func (p *pods) preStop(n *harness.Node) *harness.Process {
	host, port, _ := net.SplitHostPort(p.server.Listener.Addr().String())
	env := []string{"KUBERNETES_SERVICE_HOST=" + host, "KUBERNETES_SERVICE_PORT=" + port, "SHARDKV_NAME=" + n.Name, "SHARDKV_ADDR=" + n.HTTP}
	hook, err := harness.Run(n.Log, env, "node", "pre-stop", "--service-account", p.account)
	must(p.t, err)
	p.t.Cleanup(func() { hook.End(syscall.SIGKILL) })
	return hook
}

func (p *pods) wantSuccess(processes ...*harness.Process) {
	p.t.Helper()
	for _, process := range processes {
		select {
		case <-process.Exited():
		case <-time.After(restBound):
			p.t.Fatal("a process has not ended")
		}
		if status, err := process.ExitCode(); status != 0 {
			p.t.Fatalf("exit status %d, %v", status, err)
		}
	}
}

func TestPreStopScales(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	p := newPods(t)
	first, fourth, fifth := p.Nodes[0], p.Nodes[3], p.Nodes[4]
	l := startLoad(p.Cluster, 3, "k")

	// Both surplus pods drain at once, and return on their old volumes.
	p.replicas.Store(3)
	p.wantSuccess(p.preStop(fourth), p.preStop(fifth), fourth.Process, fifth.Process)
	if s := awaitRest(t, p.Cluster); len(s.Members) != 3 {
		t.Fatalf("the members are %+v", s.Members)
	}
	fifth.Flags = nil
	must(t, fifth.Start())
	<-fifth.Exited()
	if log := fifth.LogTail(3); !strings.Contains(log, "has left its cluster for good") {
		t.Errorf("without the flag, the node says %s", log)
	}
	fifth.Flags = fourth.Flags
	must(t, p.Start(fourth, fifth))
	awaitRest(t, p.Cluster)

	// A seed is drained by hand, and Kubernetes starts its container again.
	if _, errs, status := fourth.CLI(restBound, "node", "drain", first.Name, "--wait"); status != 0 {
		t.Fatal(errs)
	}
	p.wantSuccess(first.Process)
	must(t, first.Start())
	if s := awaitRest(t, p.Cluster); len(s.Members) != 5 {
		t.Fatalf("the members are %+v", s.Members)
	}
	l.finish(t)
	l.verify(t)
}

// The grace period ends during a drain, the planner finishes it alone, and the pod returns with replicas that nobody needs.
func TestDrainCutShort(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	p := newPods(t)
	first, fifth := p.Nodes[0], p.Nodes[4]
	l := startLoad(p.Cluster, 3, "k")
	p.replicas.Store(4)
	hook := p.preStop(fifth)
	awaitStatus(t, first, "the drain", func(s api.Status) bool { return s.Members[4].Draining })
	must(t, fifth.Kill())
	awaitStatus(t, first, "the advice", func(s api.Status) bool { return strings.Contains(fmt.Sprint(s.Problems), "scale up again") })
	p.wantSuccess(hook)
	awaitStatus(t, first, "the removal", func(s api.Status) bool { return len(s.Members) == 4 })
	if len(fifth.ReplicaDirs()) == 0 {
		t.Fatal("the drain had ended before the kill")
	}
	must(t, fifth.Start())
	awaitStatus(t, first, "the return", func(s api.Status) bool {
		return slices.ContainsFunc(s.Members, func(m api.Member) bool { return m.Node == fifth.Name && len(m.Groups) > 0 })
	})
	awaitRest(t, p.Cluster)
	l.finish(t)
	l.verify(t)
}

// A removed pod keeps its replicas while their groups have no leader, and begins afresh once they have.
func TestRemovedPodKeepsItsData(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, harness.Automatic(3)...)
	must(t, c.Start())
	awaitRest(t, c)
	third := c.Nodes[2]
	must(t, third.Kill())
	if _, errs, status := c.Nodes[0].CLI(restBound, "node", "remove", third.Name); status != 0 {
		t.Fatal(errs)
	}
	awaitStatus(t, c.Nodes[0], "the plan", func(s api.Status) bool { return len(s.Members) == 2 && len(s.Plan) > 0 })
	must(t, c.Nodes[1].Kill())
	third.Flags = []string{"--reset-if-drained"}
	must(t, third.Start())
	<-third.Exited()
	if dirs, log := third.ReplicaDirs(), third.LogTail(3); len(dirs) != 2 || !strings.Contains(log, "start it with an empty data directory") {
		t.Errorf("the node has %q, and says %s", dirs, log)
	}
	must(t, c.Start(c.Nodes[1], third))
	awaitRest(t, c)
}
