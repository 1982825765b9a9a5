package api

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"shardkv/node/access/acl"
)

func TestRoutesNeedTheirLevel(t *testing.T) {
	var accounts []acl.Account
	for _, u := range []acl.User{
		{Name: "viewer", Access: acl.Read}, {Name: "app", Access: acl.Write},
		{Name: "ops", Access: acl.Admin, Keys: acl.KeysMatching("ops:*")}, {Name: "root", Access: acl.Admin},
	} {
		accounts = append(accounts, acl.Account{User: u, Passwords: []acl.Hash{acl.Sum("hunter:2")}})
	}
	paths, mux := []string{"/v1/status", "/v1/groups/move", "/v1/unlisted"}, http.NewServeMux()
	for _, path := range paths {
		mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			io.WriteString(w, userOf(r.Context()).Name)
			io.Copy(w, r.Body)
		})
	}
	var log strings.Builder
	h := authenticated(Options{Users: acl.NewTable(accounts)}, authorized(slog.New(slog.NewTextHandler(&log, nil)), mux))
	body := strings.Repeat("body", maxLogged)
	for user, want := range map[string][]int{
		"": {401, 401, 401}, "viewer": {200, 403, 403}, "app": {200, 403, 403}, "ops": {200, 200, 403}, "root": {200, 200, 200},
	} {
		for i, path := range paths {
			log.Reset()
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, path, strings.NewReader(body))
			r.SetBasicAuth(user, "hunter:2")
			h.ServeHTTP(w, r)
			if w.Code != want[i] || w.Code == 200 && w.Body.String() != user+body {
				t.Errorf("%q at %s: %d %.100s, want %d", user, path, w.Code, w.Body, want[i])
			}
			logged := func(text string) bool { return strings.Contains(log.String(), text) }
			if logged("user="+user) != (path != "/v1/status" && user != "") || logged("body") != (path == "/v1/groups/move" && w.Code == 200) || logged("hunter") {
				t.Errorf("%q at %s logs %q", user, path, &log)
			}
		}
	}
}
