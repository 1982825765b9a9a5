package cli

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"shardkv/internal/transport/certs"

	ucli "github.com/urfave/cli/v3"
)

// initIn runs init for a folder in the working directory, and clears the variables that name a cluster.
func initIn(t *testing.T, dir string) {
	for _, name := range []string{"ADDR", "CA", "USER", "PASSWORD"} {
		t.Setenv("SHARDKV_"+name, "")
	}
	if status, _, errs := run(time.Now(), "init", "127.0.0.1", "--out", dir); status != 0 {
		t.Fatal(errs)
	}
}

// chosenNode describes the client that a command line leads to, without calling a node.
func chosenNode(line string) (chosen string) {
	app := new(command).app()
	app.Action = func(ctx context.Context, cmd *ucli.Command) error {
		cl, err := newClient(ctx, cmd)
		if err == nil {
			chosen = cl.scheme + "://" + cl.user + "@" + cl.addr
		}
		return err
	}
	if err := app.Run(context.Background(), strings.Fields("shardkv "+line)); err != nil {
		return err.Error()
	}
	return chosen
}

func TestWhichNodeIsCalled(t *testing.T) {
	t.Chdir(t.TempDir())
	initIn(t, "etc")
	initIn(t, "other")
	const plain = "listen.http = '0.0.0.0:1'\nadvertise.http = '127.0.0.2:1'\nusers = [{name = 'ops', passwords = ['secret'], access = 'admin'}]"
	os.WriteFile("plain.toml", []byte(plain), 0o600)
	const refused = "goes only to its own node"
	for _, c := range []struct{ variable, value, line, want string }{
		{"", "", "", "https://admin@127.0.0.1:7382"},
		{"", "", "--addr host", "http://@host:7382"},
		{"", "", "--addr [::1]", "http://@[::1]:7382"},
		{"", "", "--ca etc/ca.pem", "https://@127.0.0.1:7382"},
		{"ADDR", "host:1", "", "http://@host:1"},
		{"PASSWORD", "given", "", "http://@127.0.0.1:7382"},
		{"ADDR", "host:1", "--config etc/shardkv.toml", "https://admin@127.0.0.1:7382"},
		{"USER", "app", "--config etc/shardkv.toml", "https://app@127.0.0.1:7382"},
		{"", "", "--config etc/shardkv.toml --addr host", "https://admin@host:7382"},
		{"", "", "--config etc/shardkv.toml --addr http://127.0.0.1", refused},
		{"", "", "--config etc/shardkv.toml --ca other/ca.pem", refused},
		{"", "", "--config plain.toml", "http://ops@127.0.0.2:1"},
		{"", "", "--config plain.toml --addr host", refused},
		{"", "", "--config missing.toml", "cannot be read"},
	} {
		t.Run(c.variable+c.line, func(t *testing.T) {
			t.Setenv("SHARDKV_"+c.variable, c.value)
			if got := chosenNode(c.line); !strings.Contains(got, c.want) {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
	t.Run("the variables of another cluster", func(t *testing.T) {
		t.Setenv("SHARDKV_ADDR", "other:1")
		t.Setenv("SHARDKV_USER", "other")
		if got := chosenNode("--config plain.toml"); got != "http://ops@127.0.0.2:1" {
			t.Error(got)
		}
	})
	os.WriteFile(packagedFile, []byte("typo = 1\ntls.ca_key = 'k'"), 0o600)
	if got := chosenNode(""); !strings.Contains(got, "typo") {
		t.Errorf("with a broken packaged file: %s", got)
	}
	os.WriteFile(packagedFile, []byte(plain+"\ntls = {ca = 'ca.pem', cert = 'a.pem', key = 'a-key.pem', http = true}"), 0o600)
	if got := chosenNode(""); got != "https://ops@127.0.0.2:1" {
		t.Errorf("with a packaged file whose certificate was issued by hand: %s", got)
	}
	os.Rename("plain.toml", packagedFile)
	if got := chosenNode(""); got != "http://@127.0.0.1:7382" {
		t.Errorf("with a packaged file without TLS: %s", got)
	}
}

func TestLoginOfAFileStaysInItsCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	initIn(t, "etc")
	initIn(t, "other")
	ca, _ := certs.ReadAuthority("other")
	cert, err := certs.Issue(ca, "a", []string{"127.0.0.1"}, ca.Leaf.NotAfter)
	if err != nil {
		t.Fatal(err)
	}
	for _, start := range []func(*httptest.Server){(*httptest.Server).Start, (*httptest.Server).StartTLS} {
		other := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			t.Errorf("another cluster got %v", r.Header)
		}))
		other.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
		other.Config.ErrorLog = log.New(io.Discard, "", 0)
		start(other)
		defer other.Close()
		t.Setenv("SHARDKV_LISTEN_HTTP", other.Listener.Addr().String())
		if status, _, errs := run(time.Now(), "get", "key"); status != exitFailed || !strings.Contains(errs, "gets no login") {
			t.Errorf("%s: exit status %d: %s", other.URL, status, errs)
		}
	}
}

func TestFileWithAHashedAdminPasswordIsNamed(t *testing.T) {
	t.Chdir(t.TempDir())
	initIn(t, "etc")
	const path = "etc/shardkv.toml"
	text, _ := os.ReadFile(path)
	hashed := regexp.MustCompile(`(?m)^passwords = .*`).ReplaceAllString(string(text), `passwords = ["sha256:`+strings.Repeat("0", 64)+`"]`)
	if err := os.WriteFile(path, []byte(hashed), 0o600); err != nil {
		t.Fatal(err)
	}
	ca, _ := certs.ReadAuthority("etc")
	cert, err := certs.Issue(ca, "a", []string{"127.0.0.1"}, ca.Leaf.NotAfter)
	if err != nil {
		t.Fatal(err)
	}
	node := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user == "admin" && password == "secret" {
			io.WriteString(w, "[]")
			return
		}
		http.Error(w, `{"error": "the password is missing"}`, http.StatusUnauthorized)
	}))
	node.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	node.StartTLS()
	defer node.Close()
	t.Setenv("SHARDKV_LISTEN_HTTP", node.Listener.Addr().String())
	for _, line := range []string{"status", "get key"} {
		status, _, errs := run(time.Now(), append(strings.Fields(line), "--config", path)...)
		if status != exitFailed || !strings.Contains(errs, path+" has no admin whose password is in clear text") {
			t.Errorf("%s: exit status %d: %s", line, status, errs)
		}
	}
	t.Setenv("SHARDKV_USER", "admin")
	t.Setenv("SHARDKV_PASSWORD", "secret")
	if status, _, errs := run(time.Now(), "members", "--config", path); status != 0 {
		t.Errorf("as the error advises: exit status %d: %s", status, errs)
	}
}
