package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"shardkv/internal/backup"
)

func TestBackupRoutesRefuseBadRequests(t *testing.T) {
	route := bulkRoute(func(context.Context, backup.CutRequest) ([]byte, error) { return []byte("page"), nil })
	for _, c := range []struct {
		method, body string
		status       int
	}{
		{http.MethodPost, "{}", http.StatusOK},
		{http.MethodGet, "{}", http.StatusMethodNotAllowed},
		{http.MethodPost, "{", http.StatusBadRequest},
		{http.MethodPost, "{}" + strings.Repeat(" ", backup.MaxPage), http.StatusBadRequest},
	} {
		w := httptest.NewRecorder()
		if route(w, httptest.NewRequest(c.method, backup.PathCut, strings.NewReader(c.body))); w.Code != c.status {
			t.Errorf("%s of %d bytes: %d %s", c.method, len(c.body), w.Code, w.Body)
		}
	}
}

// A route without a level needs admin access to all keys.
func TestBackupRoutesHaveNoLowerLevel(t *testing.T) {
	for path := range levels {
		if strings.HasPrefix(path, "/v1/backup") || strings.HasPrefix(path, "/v1/restore") {
			t.Errorf("%s is open to users who are limited to some keys", path)
		}
	}
}
