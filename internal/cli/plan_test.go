package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/node/api"
)

func TestDrainWait(t *testing.T) {
	moving := []adminapi.Step{{Kind: "replica", From: "d", Action: "move group 1001 from d to a", WaitsFor: "a is receiving group 1002"}}
	cluster := api.ClusterInfo{ID: "ours"}
	for name, c := range map[string]struct {
		later  api.Status // what another node says once d is gone
		status int
		want   string
	}{
		"done":          {api.Status{Cluster: cluster}, 0, "d was drained in"},
		"slow":          {api.Status{Cluster: cluster, Plan: moving}, 1, "the drain goes on: the next step is to move group 1001 from d to a, but a is receiving"},
		"progress":      {api.Status{Cluster: cluster, Plan: moving, PlanBytesLeft: 1 << 30, PlanSecondsLeft: 9}, 1, "1.0 GiB left to copy, about 9s; the next step"},
		"undone":        {api.Status{Cluster: cluster, Members: []api.Member{{Node: "d"}}}, 1, "no longer being drained"},
		"no ctrler":     {api.Status{Cluster: cluster, Plan: []adminapi.Step{{Kind: adminapi.Unknown}}}, 1, "is not drained within"},
		"other cluster": {api.Status{Cluster: api.ClusterInfo{ID: "theirs"}}, 1, "is not drained within"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(c.later) }))
			defer other.Close()
			var gone atomic.Bool
			drained := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case gone.Load():
					panic(http.ErrAbortHandler)
				case r.URL.Path == "/v1/node/drain":
					gone.Store(true)
					json.NewEncoder(w).Encode(adminapi.Drain{Node: "d", Plan: moving})
				default:
					members := []api.Member{{Node: "a", Alive: true, HTTP: other.Listener.Addr().String()}, {Node: "d", Alive: true}}
					json.NewEncoder(w).Encode(api.Status{Cluster: cluster, Members: members})
				}
			}))
			defer drained.Close()
			var out, errs strings.Builder
			args := []string{"shardkv", "node", "drain", "d", "--wait", "--timeout", "2s", "--addr", drained.Listener.Addr().String()}
			if status := Main(args, nil, &out, &errs); status != c.status || !strings.Contains(errs.String(), c.want) || !strings.Contains(out.String(), moving[0].Action) {
				t.Errorf("exit status %d, want %d and %q:\n%s%s", status, c.status, c.want, &out, &errs)
			}
		})
	}
}

func TestDrainCancel(t *testing.T) {
	for want, c := range map[string]struct {
		code   int
		answer string
		status int
	}{
		"d is not being drained": {http.StatusOK, `{"node":"d","warnings":["d is not being drained"]}`, 0},
		"name a node":            {http.StatusBadRequest, `{"error":"name a node"}`, 1},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(c.code)
			io.WriteString(w, c.answer)
		}))
		status, _, errs := run(time.Now(), "node", "drain", "d", "--cancel", "--addr", server.Listener.Addr().String())
		server.Close()
		if status != c.status || !strings.Contains(errs, want) {
			t.Errorf("exit status %d, want %d and %q: %s", status, c.status, want, errs)
		}
	}
}
