package cli

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"shardkv/internal/backup"
	"shardkv/internal/backup/delta"
)

// cutServer answers every call with a cut. If hung is set, it reports a page there and never answers it.
func cutServer(t *testing.T, cut backup.Cut, hung chan<- struct{}, others ...*httptest.Server) *httptest.Server {
	for _, other := range others {
		cut.Nodes = append(cut.Nodes, other.Listener.Addr().String())
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if hung != nil && r.URL.Path == backup.PathPage {
			hung <- struct{}{}
			<-r.Context().Done()
		}
		_ = json.NewEncoder(w).Encode(cut)
	}))
	t.Cleanup(s.Close)
	return s
}

func failoverFrom(t *testing.T, s *httptest.Server) delta.Post {
	post := postToAnyNode("ours", clientOf(s))
	if err := post(t.Context(), backup.PathCut, nil, new(backup.Cut)); err != nil {
		t.Fatal(err)
	}
	return post
}

func TestFailoverStaysInItsCluster(t *testing.T) {
	foreign := cutServer(t, backup.Cut{ID: 2, Cluster: "other"}, nil)
	survivor := cutServer(t, backup.Cut{ID: 3, Cluster: "ours"}, nil)
	first := cutServer(t, backup.Cut{ID: 1, Cluster: "ours"}, nil, foreign, survivor)
	post := failoverFrom(t, first)
	first.Close()
	var cut backup.Cut
	if err := post(t.Context(), backup.PathCut, nil, &cut); err != nil || cut.ID != 3 {
		t.Errorf("cut %d, %v", cut.ID, err)
	}
	survivor.Close()
	if err := post(t.Context(), backup.PathCut, nil, &cut); err == nil {
		t.Error("a cut without any node")
	}
}

func TestFailoverLeavesAHungNode(t *testing.T) {
	hung := make(chan struct{})
	post := failoverFrom(t, cutServer(t, backup.Cut{Cluster: "ours"}, hung, cutServer(t, backup.Cut{}, nil)))
	page := make(chan error)
	ctx, cancel := context.WithTimeout(t.Context(), orderTimeout)
	defer cancel()
	go func() { page <- post(ctx, backup.PathPage, nil, new([]byte)) }()
	<-hung
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if err := post(expired, backup.PathRenew, nil, new(struct{})); err == nil {
		t.Error("the renewal has not timed out")
	}
	if err := <-page; err != nil {
		t.Errorf("the page was not fetched elsewhere: %v", err)
	}
}
