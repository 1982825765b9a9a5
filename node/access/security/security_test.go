package security

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/certtest"
	"shardkv/internal/transport/certs"
	"shardkv/node/config"
)

const day = 24 * time.Hour

func issue(ca *certtest.CA, node string, life time.Duration) config.TLS {
	ca.Issue(node, life)
	cert, key := certs.Paths(ca.Dir, node)
	return config.TLS{CA: ca.File, Cert: cert, Key: key, Peer: config.PeerRequire}
}

func load(files config.TLS) (*Credentials, error) { return Load(config.Config{Name: "a", TLS: files}) }

func TestLoadRefuses(t *testing.T) {
	ca := certtest.New(t)
	good, other := issue(ca, "a", day), issue(ca, "b", day)
	text, _ := os.ReadFile(ca.File)
	cut := filepath.Join(ca.Dir, "cut.pem")
	if err := os.WriteFile(cut, append(text, text[:100]...), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, edit := range map[string]func(*config.TLS){
		"tls.ca: open":         func(f *config.TLS) { f.CA += ".missing" },
		"truncated":            func(f *config.TLS) { f.CA = cut },
		"unknown authority":    func(f *config.TLS) { f.CA = certtest.New(t).File },
		"holds no certificate": func(f *config.TLS) { f.Cert = f.Key },
		"is not the key":       func(f *config.TLS) { f.Key = other.Key },
		`belongs to "b"`:       func(f *config.TLS) { *f = other },
		"expired at":           func(f *config.TLS) { *f = issue(certtest.New(t), "a", certtest.Expired) },
	} {
		files := good
		edit(&files)
		if _, err := load(files); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestLoadTakesFilesSavedOnWindows(t *testing.T) {
	files := issue(certtest.New(t), "a", day)
	windows := func(path string) string {
		text, _ := os.ReadFile(path)
		return "\ufeff" + strings.ReplaceAll(string(text), "\n", "\r\n")
	}
	for path, text := range map[string]string{
		files.CA: windows(certtest.New(t).File) + windows(files.CA), files.Cert: windows(files.Cert), files.Key: windows(files.Key),
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := load(files); err != nil {
		t.Error(err)
	}
}

func TestExpiry(t *testing.T) {
	for _, c := range []struct {
		life, after time.Duration
		want        string
	}{
		{15 * day, 0, ""},
		{3 * day, 0, ""},
		{3 * day, 2 * day, ""},
		{3 * day, 55 * time.Hour, "the TLS certificate of a expires"},
		{90 * day, 75 * day, ""},
		{90 * day, 77 * day, "the TLS certificate of a expires"},
		{certtest.Year - 2*day, certtest.Year - 15*day, "the TLS certificate of a expires"},
		{15 * day, 16 * day, "the TLS certificate of a expired"},
		{2 * certtest.Year, certtest.Year - day, "the CA certificate of a expires"},
	} {
		creds, err := load(issue(certtest.New(t), "a", c.life))
		if err != nil {
			t.Fatal(err)
		}
		if got, _, _ := strings.Cut(strings.Join(creds.Expiry(time.Now().Add(c.after)), ""), " at "); got != c.want {
			t.Errorf("after %v of %v: %q, want %q", c.after, c.life, got, c.want)
		}
		if due := time.Now().Add(c.after).After(creds.NoticeAt()); due != (c.want != "") {
			t.Errorf("after %v of %v: the metric says that renewal is due: %v", c.after, c.life, due)
		}
	}
}

func TestExposure(t *testing.T) {
	c := config.Default()
	expect := func(want string) {
		t.Helper()
		var keys []string
		for _, w := range Exposure(c) {
			key, _, _ := strings.Cut(w, ":")
			keys = append(keys, strings.TrimPrefix(key, "listen."))
		}
		if got := strings.Join(keys, " "); got != want {
			t.Errorf("warnings of %q, want %q", got, want)
		}
	}
	expect("")
	c.Listen = config.Addresses{Client: ":1", Peer: "0.0.0.0:2", Gossip: "192.0.2.1:3", HTTP: "host-a:4"}
	expect("client peer gossip http")
	c.TLS, c.Gossip.Key = config.TLS{Peer: config.PeerPrefer, Client: true}, "key"
	expect("client peer http")
	c.TLS.Peer, c.Client.Password = config.PeerRequire, "secret"
	expect("http")
	c.TLS.HTTP, c.Gossip.AcceptKeys = true, []config.Secret{""}
	expect("gossip")
}
