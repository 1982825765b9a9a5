package api_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"shardkv/internal/tooling/apitest"
	"shardkv/node/access/acl"
	"shardkv/node/api"
)

// busy is a cluster with traffic on shard 0, which moves from group 2 to group 1.
type busy struct{ *apitest.Cluster }

func (busy) Hour(context.Context) []api.TrafficPoint { return nil }

func (busy) Traffic(context.Context, bool) api.Traffic {
	rates := api.Rates{Reads: 900, Writes: 2}
	return api.Traffic{Shards: []api.Rates{rates}, Keys: []api.HotKey{{Key: "secret"}, {Key: "app:\xff", GID: 1, Rates: rates}, {Key: "app:2"}}}
}

func (busy) Shards(context.Context) ([]api.Shard, error) {
	return []api.Shard{{GID: 1, Replicas: []api.ShardReplica{{State: "pulling"}}}, {GID: 2, Replicas: []api.ShardReplica{{State: "bepulling"}}}}, nil
}

func TestHotKeysObeyKeyPatterns(t *testing.T) {
	accounts, c := acl.DefaultAccounts("pw"), busy{apitest.New()}
	accounts[0].Access, accounts[0].Keys = acl.Read, acl.KeysMatching("app:*")
	h := api.Handler(api.Options{Cluster: c, Monitor: c, Users: acl.NewTable(accounts)})
	for _, path := range []string{"/v1/hotkeys", "/v1/traffic", "/v1/overview"} {
		if status, _ := ask(h, "GET", path, ""); status != http.StatusUnauthorized {
			t.Errorf("%s without a password: %d", path, status)
		}
		if _, body := ask(h, "GET", path, "", "Authorization", "Bearer pw"); strings.Contains(body, "secret") || !strings.Contains(body, "app:2") {
			t.Errorf("%s: %s", path, body)
		}
	}
	const want = `[{"key":"app:\ufffd","key_base64":"YXBwOv8=","db":0,"shard":0,"gid":1,"reads_per_s":900,"writes_per_s":2}]` + "\n"
	if _, got := ask(h, "GET", "/v1/hotkeys?count=1", "", "Authorization", "Bearer pw"); strings.ReplaceAll(got, "\ufffd", `\ufffd`) != want {
		t.Errorf("got %s want %s", got, want)
	}
}

func TestMovingShardHasItsRatesOnce(t *testing.T) {
	c := busy{apitest.New()}
	_, body := ask(api.Handler(api.Options{Cluster: c, Monitor: c}), "GET", "/v1/shards", "")
	var rows []api.Shard
	if err := json.Unmarshal([]byte(body), &rows); err != nil || rows[0].Sum() != 0 || rows[1].Sum() != 902 {
		t.Errorf("%s: %v", body, err)
	}
}

func TestPageNeedsNoPassword(t *testing.T) {
	h := handler(apitest.New(), "pw")
	for path, kind := range map[string]string{"/": "text/html", "/static/main.js": "text/javascript", "/static/style.css": "text/css"} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		get := w.Header().Get
		if w.Code != http.StatusOK || !strings.HasPrefix(get("Content-Type"), kind) || !strings.HasPrefix(get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%s: %d %v", path, w.Code, w.Header())
		}
		if status, _ := ask(h, "GET", path, "", "If-None-Match", get("ETag")); status != http.StatusNotModified {
			t.Errorf("%s again: %d", path, status)
		}
	}
	if status, _ := ask(h, "GET", "/static/none.js", ""); status != http.StatusNotFound {
		t.Errorf("a missing file: %d", status)
	}
}
