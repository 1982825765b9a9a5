package cli

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/kubernetes"
)

type storedSecret struct {
	Kind     string
	Metadata struct {
		ResourceVersion string
		Annotations     map[string]string
	}
	Data kubernetes.Secret
}

// mockSecrets is the part of the Kubernetes API that stores secrets.
type mockSecrets struct {
	mu          sync.Mutex
	secrets     map[string]*storedSecret
	beforeApply func() // runs once
	failure     string // if set, the answer to each GET
	account     string
}

func newMockSecrets(t *testing.T) *mockSecrets {
	m := &mockSecrets{secrets: map[string]*storedSecret{}}
	m.account = mockKubernetes(t, "secret", m.serve)
	return m
}

func (m *mockSecrets) set(name, key, value string) {
	if m.secrets[name] == nil {
		m.secrets[name] = &storedSecret{Kind: "Secret", Data: kubernetes.Secret{}}
	}
	m.secrets[name].Data[key] = []byte(value)
	m.secrets[name].Metadata.ResourceVersion += "1"
}

func (m *mockSecrets) get(name, key string) string { return string(m.secrets[name].Data[key]) }

func (m *mockSecrets) serve(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	name := path.Base(r.URL.Path)
	switch {
	case r.Method == http.MethodPatch:
		m.apply(w, r, name)
	case m.failure != "":
		writeAnswer(w, m.failure)
	case m.secrets[name] == nil:
		writeAnswer(w, `404 {"kind":"Status","reason":"NotFound"}`)
	default:
		json.NewEncoder(w).Encode(m.secrets[name])
	}
}

func (m *mockSecrets) apply(w http.ResponseWriter, r *http.Request, name string) {
	if m.beforeApply != nil {
		m.beforeApply()
		m.beforeApply = nil
	}
	var applied storedSecret
	json.NewDecoder(r.Body).Decode(&applied)
	version := applied.Metadata.ResourceVersion
	if old := m.secrets[name]; old != nil && (r.FormValue("force") != "true" || version != "" && version != old.Metadata.ResourceVersion) {
		writeAnswer(w, `409 {"kind":"Status","reason":"Conflict"}`)
		return
	}
	for key, value := range applied.Data {
		m.set(name, key, string(value))
	}
	if len(applied.Metadata.Annotations) > 0 {
		m.secrets[name].Metadata.Annotations = applied.Metadata.Annotations
	}
}

func (m *mockSecrets) run() (status int, text string) {
	const line = "init-secrets kv --password admin-password --password app-password --app-password app-password --gossip-key --authority --service-account"
	status, out, errs := run(time.Now(), append(strings.Fields(line), m.account)...)
	return status, out + errs
}

func (m *mockSecrets) wantSuccess(t *testing.T) {
	t.Helper()
	if status, text := m.run(); status != exitDone || strings.Contains(text, m.get("kv", "admin-password")) {
		t.Fatalf("status %d: %s", status, text)
	}
}

func TestInitSecretsGeneratesOnce(t *testing.T) {
	m := newMockSecrets(t)
	m.wantSuccess(t)
	first := maps.Clone(m.secrets["kv"].Data)
	if _, err := tls.X509KeyPair(first["ca.pem"], first["ca-key.pem"]); err != nil || len(first) != 5 {
		t.Errorf("%d keys, and the CA: %v", len(first), err)
	}
	want := kubernetes.Secret{"username": []byte("app"), "password": first["app-password"], "ca.pem": first["ca.pem"]}
	m.wantSuccess(t)
	if !reflect.DeepEqual(m.secrets["kv"].Data, first) || !reflect.DeepEqual(m.secrets["kv-client"].Data, want) {
		t.Errorf("after a second run, the secrets are %s and %s", m.secrets["kv"].Data, m.secrets["kv-client"].Data)
	}
}

// If this fails, two Jobs that run at once give the nodes different secrets.
func TestInitSecretsYieldsToAnotherWriter(t *testing.T) {
	for _, exists := range []bool{false, true} {
		m := newMockSecrets(t)
		if exists {
			m.set("kv", "other", "value")
		}
		m.beforeApply = func() { m.set("kv", "app-password", "theirs") }
		m.wantSuccess(t)
		if m.get("kv", "app-password") != "theirs" || m.get("kv-client", "password") != "theirs" {
			t.Errorf("the secrets are %s and %s", m.secrets["kv"].Data, m.secrets["kv-client"].Data)
		}
	}
}

func TestInitSecretsGivesProgramsAWorkingPassword(t *testing.T) {
	hash := func(password string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(password))) }
	for file, want := range map[string]string{
		"old\npresent\n":          "present",
		"old\r\npresent\r\n":      "present",
		"old\n" + hash("present"): "present",
		"\nnew\n":                 "new",
		hash("other") + "\nnew":   "new",
		hash("other"):             "present",
	} {
		m := newMockSecrets(t)
		m.set("kv", "app-password", file)
		m.set("kv-client", "password", "present")
		m.wantSuccess(t)
		if got := m.get("kv-client", "password"); got != want || m.get("kv", "app-password") != file {
			t.Errorf("%q: programs get %q, and the nodes %q", file, got, m.get("kv", "app-password"))
		}
	}
}

func TestInitSecretsChangesNothingInDoubt(t *testing.T) {
	for failure, want := range map[string]string{
		"": "only one of ca.pem and ca-key.pem",
		`403 {"kind":"Status","message":"forbidden\u001b"}`: `403: "forbidden\x1b"`,
		"404 not found": "no object of Kubernetes",
	} {
		m := newMockSecrets(t)
		m.set("kv", "ca-key.pem", "key")
		m.failure = failure
		if status, text := m.run(); status != exitFailed || !strings.Contains(text, want) || len(m.secrets["kv"].Data) != 1 {
			t.Errorf("%q: status %d, %d keys: %s", failure, status, len(m.secrets["kv"].Data), text)
		}
	}
}
