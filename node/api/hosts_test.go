package api_test

import (
	"net/http"
	"testing"

	"shardkv/internal/tooling/apitest"
)

type namedCluster struct{ *apitest.Cluster }

func (namedCluster) HostNames() []string { return []string{"kv.example", "Host-A:7382"} }

// The requests go straight to the handler: the names are only Host headers.
func TestDNSRebinding(t *testing.T) {
	clients := []struct {
		browser bool
		header  []string
	}{
		{true, []string{"Origin", "http://other.example:7382"}},
		{true, []string{"Sec-Fetch-Site", "same-origin"}},
		{true, []string{"User-Agent", "Mozilla/5.0 (X11; Linux x86_64) Firefox/140.0"}},
		{true, []string{"User-Agent", "curl/8.5.0", "Accept-Language", ""}},
		{false, nil},
		{false, []string{"User-Agent", "Prometheus/3.0.0"}},
		{false, []string{"User-Agent", "node", "Accept-Language", "*", "Sec-Fetch-Mode", "cors"}},
		{false, []string{"User-Agent", "Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4.0"}},
	}
	hosts := map[string]bool{
		"127.0.0.1:7382": true, "[::1]:7382": true, "[::1]": true, "localhost:1": true, "KV.example.:443": true, "host-a": true,
		"other.example:7382": false, "kv.example.other.example": false, "127.0.0.1.other.example": false,
	}
	for _, c := range clients {
		fake := apitest.New()
		h := handler(namedCluster{fake}, "")
		for host, own := range hosts {
			want := http.StatusOK
			if c.browser && !own {
				want = http.StatusForbidden
			}
			for _, path := range []string{"/v1/status", "/metrics", "/readyz?scope=node"} {
				if got, body := ask(h, "GET", "http://"+host+path, "", c.header...); got != want {
					t.Errorf("GET %s%s with %q: %d, want %d: %.80s", host, path, c.header, got, want, body)
				}
			}
		}
		got, _ := ask(h, "POST", "http://other.example:7382/v1/groups/leave", `{"gids":[1]}`, c.header...)
		if (got == http.StatusForbidden) != c.browser || (len(fake.Asked) == 0) != c.browser {
			t.Errorf("POST with %q: %d, %d changes", c.header, got, len(fake.Asked))
		}
	}
}
