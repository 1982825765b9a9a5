package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/node/api"
)

// clientOf returns a client that takes the cluster version of its server for granted.
func clientOf(s *httptest.Server) *client {
	c := &client{scheme: "http", addr: s.Listener.Addr().String(), http: s.Client(), atFloor: new(atomic.Bool)}
	c.atFloor.Store(true)
	return c
}

// If this fails, an old cluster is sent requests that it takes in part.
func TestOldClusterIsRefusedAtOnce(t *testing.T) {
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var answer any = api.Status{Cluster: api.ClusterInfo{ID: "c"}}
		if r.Method != http.MethodGet {
			t.Errorf("the old node was sent %s", r.URL.Path)
		} else if r.URL.Path == "/v1/node" {
			answer = api.Node{Name: "a", Version: "0.7.0"}
		}
		json.NewEncoder(w).Encode(answer)
	}))
	defer old.Close()
	for _, args := range [][]string{
		{"set", "k", "v"},
		{"backup", "create", t.TempDir()},
		{"backup", "follow", t.TempDir()},
		{"backup", "restore", "testdata/0.8.0/points", "--at", "latest"},
	} {
		status, _, errs := run(time.Now(), append(args, "--addr", old.Listener.Addr().String())...)
		if status != 1 || !strings.Contains(errs, "a runs release 0.7.0, which is too old") {
			t.Errorf("%s: exit status %d: %s", args, status, errs)
		}
	}
}
