package api

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"shardkv/node/access/acl"
)

func TestProfiles(t *testing.T) {
	const local, remote, gzip = "127.0.0.1:1", "192.0.2.1:1", "\x1f\x8b"
	passwords := []acl.Hash{acl.Sum("secret")}
	open := Handler(Options{Cluster: &steered{}, Users: acl.NewTable(nil)})
	protected := Handler(Options{Cluster: &steered{}, Users: acl.NewTable([]acl.Account{
		{User: acl.User{Name: "app", Access: acl.Write}, Passwords: passwords},
		{User: acl.User{Name: "ops", Access: acl.Admin}, Passwords: passwords},
	})})
	if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest(http.MethodGet, profilesPath, nil)); pattern != "" {
		t.Error("the default mux serves profiles too")
	}
	for _, c := range []struct {
		node               http.Handler
		client, user, path string
		status             int
		body               string
	}{
		{open, local, "", "", 200, "goroutine"},
		{open, "[::1]:1", "", "heap", 200, gzip},
		{open, local, "", "nothing", 404, "lists them"},
		{open, local, "", "trace", 200, "trace"},
		{open, remote, "", "", 403, "loopback"},
		{open, remote, "ops", "profile", 403, "loopback"},
		{protected, local, "", "heap", 401, "password"},
		{protected, local, "app", "heap", 403, "admin access"},
		{protected, remote, "ops", "profile?seconds=1", 200, gzip},
		{protected, remote, "ops", "profile?seconds=121", 400, "1 to 120"},
		{protected, remote, "ops", "trace?seconds=1e9", 400, "1 to 120"},
		{protected, remote, "ops", "heap?seconds=-1", 400, "1 to 120"},
	} {
		r := httptest.NewRequest(http.MethodGet, profilesPath+c.path, nil)
		r.RemoteAddr = c.client
		r.SetBasicAuth(c.user, "secret")
		w := httptest.NewRecorder()
		c.node.ServeHTTP(w, r)
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.body) {
			t.Errorf("%q from %s as %q: %d %.100q, want %d %q", c.path, c.client, c.user, w.Code, w.Body, c.status, c.body)
		}
	}
}
