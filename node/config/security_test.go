package config

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

const appUser = "[[users]]\nname = 'app'\npasswords = ['hunter2']\naccess = 'write'\n"

func TestSecurityKeys(t *testing.T) {
	c, err := Parse("f", []byte("gossip.accept_keys = ['MDEyMzQ1Njc4OWFiY2RlZg==', '']\n"+
		"tls = {ca = 'a', cert = 'b', key = 'c', peer = 'Require', http = true}\n"+appUser+"keys = ['app:*']"), testHost)
	if err != nil {
		t.Fatal(err)
	}
	got := []any{c.TLS, c.Gossip.AcceptKeys, c.Users}
	want := []any{
		TLS{CA: "a", Cert: "b", Key: "c", Peer: PeerRequire, HTTP: true}, []Secret{"0123456789abcdef", ""},
		[]User{{Name: "app", Passwords: []Secret{"hunter2"}, Access: AccessWrite, Keys: []string{"app:*"}}},
	}
	if !reflect.DeepEqual(got, want) || strings.Contains(fmt.Sprintf("%+v", c), "hunter2") {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestSecurityFaults(t *testing.T) {
	edit := func(from, to string) string { return strings.Replace(appUser, from, to, 1) }
	for _, c := range [][2]string{
		{"tls.peer = 'on'", `f:1: tls.peer: "on" is not a mode`},
		{"tls.peer = 'accept'", "tls.ca: needed"},
		{"tls.client = true", "tls.cert: needed"},
		{"tls.key = '-----BEGIN hunter2'", "not its content"},
		{"gossip.accept_keys = ['hunter2']", "not base64"},
		{"gossip.accept_keys = ['YWJj']", "3 bytes"},
		{"client.sentinel_names = ['my master']", "holds a space"},
		{"client.sentinel_names = ['a', 'a']", "listed twice"},
		{"[users]", "want one [[users]] table"},
		{appUser + appUser, "listed twice"},
		{appUser + "deny = ['flushal']", `deny: "flushal" is not a command`},
		{appUser + "deny = ['config set']", `"config|set"`},
		{appUser + "deny = ['config|']", "not a command"},
		{appUser + "deny = ['get|help']", "not a command"},
		{appUser + "deny = ['@dangerous']", "not a command"},
		{appUser + "deny = 'flushall'", "want a list"},
		{appUser + "channels = [" + strings.Repeat("'a',", 65) + "]", "channels: 65 patterns"},
		{appUser + "keys = []", "keys: empty"},
		{edit("passwords", "password"), `user "app": password: unknown key`},
		{edit("['hunter2']", "'hunter2'"), "want a list"},
		{edit("hunter2", "sha256:hunter2"), "64 hex digits"},
		{edit("hunter2", ""), "0 bytes"},
		{edit("hunter2", fmt.Sprintf("sha256:%x", sha256.Sum256(nil))), "hash of an empty password"},
		{edit("hunter2", fmt.Sprintf("sha256:%X", sha256.Sum256([]byte("\n")))), "hash of an empty password"},
		{fmt.Sprintf("client.password = 'sha256:%x'", sha256.Sum256(nil)), "hash of an empty password"},
		{edit("hunter2", "SHA256:"+strings.Repeat("ab", 32)), `begins with "SHA256:", and so would count as clear text`},
		{edit("hunter2", "#"+strings.Repeat("ab", 32)), `begins with "#"`},
		{appUser + "stored = 'yes'", "stored: want true or false"},
		{edit("write", "admin") + "stored = true", `f:5: users: user "app": stored: the file needs one admin that is not stored`},
		{"client.password = 'x'\n" + appUser + "stored = true\nkeys = ['a +@all']", "has white space"},
		{edit("write", "admin") + edit("app", "default") + "stored = true", "the user default belongs to the file"},
		{edit("write", "root"), "access: want"},
		{edit("app", ""), "user 1: name: missing"},
		{edit("app", "a:b"), "colon"},
		{"client.password = 'x'\n" + edit("app", "default"), "client.password defines"},
	} {
		_, err := Parse("f", []byte(c[0]), testHost)
		if err == nil || !strings.Contains(err.Error(), c[1]) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q and no secret", c[0], err, c[1])
		}
	}
}

func TestCheckReload(t *testing.T) {
	const files, password = "tls.ca = 'a'\ntls.cert = 'b'\ntls.key = 'c'\n", "client.password = 'x'\n"
	peer := func(mode string) string { return files + "tls.peer = '" + mode + "'\n" }
	for _, c := range []struct{ from, to, refusal, warning string }{
		{password, "", "authentication off", ""},
		{password, "client.password = ''", "authentication off", ""},
		{appUser, "users = []", "authentication off", ""},
		{password, appUser, "", ""},
		{password + appUser, password, "", ""},
		{"", "", "", ""},
		{peer("require"), files, "tls.peer is missing", ""},
		{peer("accept"), "", "tls.peer is missing", ""},
		{peer("require"), peer(""), "tls.peer is missing", ""},
		{peer("off"), "", "", ""},
		{peer("prefer"), peer("require"), "", ""},
		{peer("require"), peer("off"), "", `tls.peer is lowered from "require" to "off"`},
		{appUser + "channels = []", appUser, "", `user "app": channels is missing, so the user may use all channels`},
		{appUser + "deny = ['DEL', 'xgroup|Destroy', 'shutdown']", appUser + "deny = ['del', 'xgroup']", "", `user "app": deny no longer has shutdown`},
		{appUser + "keys = ['a']", appUser, "", `user "app": keys is missing, so the user may use all keys`},
		{appUser, strings.Replace(appUser, "write", "admin", 1), "", `user "app": access is raised from "write" to "admin"`},
	} {
		from, err1 := Parse("f", []byte(c.from), testHost)
		to, err2 := Parse("f", []byte(c.to), testHost)
		if err1 != nil || err2 != nil {
			t.Fatal(err1, err2)
		}
		warnings, err := from.CheckReload(to)
		if (err != nil) != (c.refusal != "") || !strings.Contains(fmt.Sprint(err), c.refusal) || strings.Join(warnings, "|") != c.warning {
			t.Errorf("%+v: got %q, %v", c, warnings, err)
		}
	}
}

func TestDenyWithoutEffectIsAWarning(t *testing.T) {
	c, err := Parse("f", []byte(appUser+"deny = ['Auth']"), testHost)
	if err != nil || !strings.Contains(c.Warning(), "deny has no effect") {
		t.Errorf("got %q, %v", c.Warning(), err)
	}
}

func TestReloadNamesTheEnvironment(t *testing.T) {
	t.Setenv("SHARDKV_CLIENT_PASSWORD", "hunter2")
	t.Setenv("SHARDKV_ADDR", "x")
	c := Default()
	if warnings, err := c.CheckReload(c); err != nil || len(warnings) != 1 || !strings.HasSuffix(warnings[0], "restart: SHARDKV_CLIENT_PASSWORD") {
		t.Errorf("got %q, %v", warnings, err)
	}
}

func TestDoubtfulPasswords(t *testing.T) {
	dir := t.TempDir()
	for text, want := range map[string]string{
		"\ufeffhunter2\r\n\r\nhunter#3\r\n": "",
		"\n#hunter's\nhunter2\n":            `user "app": passwords_file: line 2 looks like a comment`,
		"hunter2 # old\n":                   "line 1 looks like a comment",
		"hunter2\n// hunter":                "line 2 looks like a comment",
		"hunter2 \n":                        "line 1 begins or ends with a space",
	} {
		if err := os.WriteFile(filepath.Join(dir, "p"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := Parse(filepath.Join(dir, "f"), []byte(strings.Replace(appUser, "passwords = ['hunter2']", "passwords_file = 'p'", 1)), testHost)
		if got := strings.Join(c.Warnings(), "|"); err != nil || (got == "") != (want == "") || !strings.Contains(c.Warning(), want) || strings.Contains(got, "hunter") {
			t.Errorf("%q: got %q, %v; want %q and no secret", text, got, err, want)
		}
	}
}
