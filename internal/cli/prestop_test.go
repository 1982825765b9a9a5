package cli

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/node/api"
)

// mockPod is the Kubernetes API and the node, as the pod kv-3 sees them.
type mockPod struct {
	mu       sync.Mutex
	answers  []string          // of the API, as a status and a body; the last is repeated
	pods     map[string]string // its answers about the pods that exist
	token    string
	refusals int // of drains and permits, before one is accepted
	unjoined bool
	ending   bool // the namespace is being deleted; otherwise the pod may not read it
	draining int  // status requests since the drain began, plus one
	requests []string
	node     *httptest.Server
	account  string
}

func scaledTo(n int) string {
	return fmt.Sprintf(`200 {"kind":"StatefulSet","spec":{"replicas":%d}}`, n)
}

func (p *mockPod) start(t *testing.T) {
	old := permitPoll
	permitPoll = time.Millisecond
	t.Cleanup(func() { permitPoll = old })
	p.token = cmp.Or(p.token, "secret")
	p.account = mockKubernetes(t, p.token, func(w http.ResponseWriter, r *http.Request) {
		if pod, ok := strings.CutPrefix(r.URL.Path, "/api/v1/namespaces/test/pods/"); ok {
			writeAnswer(w, cmp.Or(p.pods[pod], `404 {"kind":"Status","reason":"NotFound"}`))
			return
		}
		if r.Method == http.MethodGet && r.URL.Path == "/api/v1/namespaces/test" {
			if p.ending {
				fmt.Fprint(w, `{"kind":"Namespace","metadata":{"deletionTimestamp":"2027-01-01T00:00:00Z"}}`)
			} else {
				http.Error(w, `{"kind":"Status","reason":"Forbidden"}`, http.StatusForbidden)
			}
			return
		}
		if r.Method != http.MethodGet || r.URL.Path != "/apis/apps/v1/namespaces/test/statefulsets/kv" || r.Header.Get("Authorization") != "Bearer "+p.token {
			t.Errorf("the API got %s %s with %v", r.Method, r.URL, r.Header)
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		writeAnswer(w, p.answers[0])
		p.answers = p.answers[min(1, len(p.answers)-1):]
	})
	p.node = httptest.NewServer(p)
	t.Cleanup(p.node.Close)
	t.Setenv("SHARDKV_NAME", "kv-3")
	t.Setenv("SHARDKV_ADDR", p.node.Listener.Addr().String())
}

func writeAnswer(w http.ResponseWriter, answer string) {
	var status int
	fmt.Sscan(answer, &status)
	w.WriteHeader(status)
	fmt.Fprint(w, answer[4:])
}

// mockKubernetes serves the API, and returns the folder of a service account in the namespace "test".
func mockKubernetes(t *testing.T, token string, handler http.HandlerFunc) (account string) {
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	account = t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, text := range map[string]string{"ca.crt": string(ca), "token": token + "\n", "namespace": "test"} {
		if err := os.WriteFile(filepath.Join(account, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	return account
}

// ServeHTTP is the node, which ends after three looks at its drain.
func (p *mockPod) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r.URL.Path == "/v1/status" {
		s := api.Status{Members: []api.Member{{Node: "kv-3", Draining: p.draining > 0}}}
		if !p.unjoined {
			s.Cluster.ID = "id"
		}
		if p.draining > 0 {
			p.draining++
		}
		if p.draining > 3 {
			p.node.Listener.Close()
		}
		json.NewEncoder(w).Encode(s)
		return
	}
	var request adminapi.DrainRequest
	json.NewDecoder(r.Body).Decode(&request)
	refused := p.refusals > 0
	p.refusals--
	verb := "drain"
	switch {
	case r.URL.Path == "/v1/node/ok-to-stop":
		verb = "ask"
		json.NewEncoder(w).Encode(adminapi.Stop{Node: request.Node, OK: !refused, Permit: !refused, Reason: "kv-1 is down"})
	case refused:
		http.Error(w, `{"error":"kv-1 is down"}`, http.StatusConflict)
	case request.Cancel:
		verb = "cancel"
		p.draining = 0
		fmt.Fprint(w, "{}")
	default:
		p.draining = 1
		fmt.Fprint(w, "{}")
	}
	p.requests = append(p.requests, verb)
}

func (p *mockPod) wantPreStop(t *testing.T, requests string) {
	t.Helper()
	status, out, errs := run(time.Now(), "node", "pre-stop", "--service-account", p.account)
	p.mu.Lock()
	defer p.mu.Unlock()
	if got := strings.Join(p.requests, " "); status != exitDone || got != requests {
		t.Errorf("status %d and the requests %q, want %q: %s%s", status, got, requests, errs, out)
	}
}

func TestPreStop(t *testing.T) {
	const forbidden = `403 {"kind":"Status","reason":"Forbidden"}`
	for name, c := range map[string]struct {
		answers  []string
		refusals int
		requests string
	}{
		"a restart":                {[]string{scaledTo(4)}, 2, "ask ask ask"},
		"no replicas":              {[]string{scaledTo(0)}, 0, ""},
		"gone":                     {[]string{`404 {"kind":"Status","reason":"NotFound"}`}, 0, ""},
		"being deleted":            {[]string{`200 {"kind":"StatefulSet","metadata":{"deletionTimestamp":"2027-01-01T00:00:00Z"},"spec":{"replicas":3}}`}, 0, ""},
		"surplus":                  {[]string{scaledTo(3)}, 0, "drain"},
		"a drain that must wait":   {[]string{scaledTo(3)}, 2, "drain drain drain"},
		"below three":              {[]string{scaledTo(2)}, 0, "ask"},
		"ordinals from one":        {[]string{`200 {"kind":"StatefulSet","spec":{"replicas":3,"ordinals":{"start":1}}}`}, 0, "ask"},
		"forbidden":                {[]string{forbidden}, 0, "ask"},
		"a proxy's 404":            {[]string{"404 not found"}, 0, "ask"},
		"an unknown path":          {[]string{`404 {"kind":"Status","reason":"NotFound","details":{}}`}, 0, "ask"},
		"being orphaned":           {[]string{`200 {"kind":"StatefulSet","metadata":{"deletionTimestamp":"2027-01-01T00:00:00Z","finalizers":["orphan"]},"spec":{"replicas":3}}`}, 0, "ask"},
		"no count":                 {[]string{`200 {"kind":"StatefulSet","spec":{}}`}, 0, "ask"},
		"a broken answer":          {[]string{`200 {"kind":"StatefulSet","spec":{"replicas":3`}, 0, "ask"},
		"to zero while waiting":    {[]string{scaledTo(5), scaledTo(0)}, 9, "ask"},
		"to zero while draining":   {[]string{scaledTo(3), scaledTo(0)}, 0, "drain"},
		"down while waiting":       {[]string{scaledTo(5), scaledTo(3)}, 1, "ask drain"},
		"up while draining":        {[]string{scaledTo(3), scaledTo(5)}, 0, "drain cancel ask"},
		"a doubt while draining":   {[]string{scaledTo(3), forbidden}, 0, "drain"},
		"a doubt before the drain": {[]string{scaledTo(3), forbidden, forbidden, scaledTo(5)}, 1, "drain ask"},
	} {
		t.Run(name, func(t *testing.T) {
			p := &mockPod{answers: c.answers, refusals: c.refusals}
			p.start(t)
			p.wantPreStop(t, c.requests)
		})
	}
}

const unauthorized = `401 {"kind":"Status","reason":"Unauthorized"}`

// If this fails, the last two pods wait out their grace period for one that never returns.
func TestPreStopWhenAllIsDeleted(t *testing.T) {
	p := &mockPod{answers: []string{scaledTo(5)}, ending: true}
	p.start(t)
	p.wantPreStop(t, "")

	p = &mockPod{answers: []string{unauthorized, scaledTo(5), unauthorized}, refusals: 2 * deletedAfter}
	p.start(t)
	p.wantPreStop(t, "ask"+strings.Repeat(" ask", deletedAfter))
}

// If this fails, a majority stops because the API refuses a pod for a reason other than a deletion.
func TestPreStopWhenRefused(t *testing.T) {
	token := func(left time.Duration) string {
		claims := fmt.Appendf(nil, `{"exp":%d}`, time.Now().Add(left).Unix())
		return "e30." + base64.RawURLEncoding.EncodeToString(claims) + ".c2ln"
	}
	const waits, stops = deletedAfter + 2, deletedAfter - 1
	for name, c := range map[string]struct {
		answer, token, service string
		asks                   int
	}{
		"an expired token":         {unauthorized, token(-time.Second), "", waits},
		"a clock that is behind":   {unauthorized, token(time.Minute), "", waits},
		"the Service still exists": {unauthorized, token(time.Hour), "localhost", waits},
		"a proxy's 401":            {"401 who are you", token(time.Hour), "", waits},
		"a deleted account":        {unauthorized, token(time.Hour), "", stops},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("SHARDKV_PEER_SERVICE", c.service)
			p := &mockPod{answers: []string{c.answer}, token: c.token, refusals: waits - 1}
			p.start(t)
			p.wantPreStop(t, "ask"+strings.Repeat(" ask", c.asks-1))
		})
	}
}

// If this fails, pods stop without a permit after kubectl delete statefulset --cascade=orphan.
func TestPreStopWithoutAStatefulSet(t *testing.T) {
	const gone = `404 {"kind":"Status","reason":"NotFound","details":{"name":"kv"}}`
	const stopping = `200 {"kind":"Pod","metadata":{"deletionTimestamp":"2027-01-01T00:00:00Z"}}`
	for third, requests := range map[string]string{
		`200 {"kind":"Pod"}`: "ask",
		"503 unavailable":    "ask",
		stopping:             "",
	} {
		p := &mockPod{answers: []string{gone}, pods: map[string]string{"kv-1": stopping, "kv-2": third}}
		p.start(t)
		p.wantPreStop(t, requests)
	}
}

func TestPreStopOfABrokenPod(t *testing.T) {
	p := &mockPod{answers: []string{scaledTo(3), scaledTo(5)}, unjoined: true}
	p.start(t)
	p.wantPreStop(t, "")

	os.Remove(filepath.Join(p.account, "token"))
	p.wantPreStop(t, "ask")

	p.node.Close()
	p.wantPreStop(t, "ask")

	t.Setenv("SHARDKV_NAME", "laptop")
	if status, _, line := run(time.Now(), "node", "pre-stop", "--service-account", p.account); status != exitUsage || !strings.Contains(line, "no pod of a StatefulSet") {
		t.Errorf("status %d: %s", status, line)
	}
}

func TestOKToStopWaits(t *testing.T) {
	for _, c := range []struct {
		flags    string
		refusals int
		status   int
		text     string
	}{
		{"", 1, exitDegraded, "shardkv: kv-3 may not stop: kv-1 is down\n"},
		{"-o json", 1, exitDegraded, `"ok":false`},
		{"--wait", 3, exitDone, "waiting: kv-1 is down\nkv-3 may stop, and holds a permit"},
		{"--wait --timeout 20ms", 1 << 30, exitDegraded, "may not stop"},
	} {
		p := &mockPod{refusals: c.refusals}
		p.start(t)
		status, out, errs := run(time.Now(), strings.Fields("node ok-to-stop kv-3 "+c.flags)...)
		if status != c.status || !strings.Contains(errs+out, c.text) {
			t.Errorf("%q: status %d: %s%s", c.flags, status, errs, out)
		}
	}
}
