package config

import (
	"fmt"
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
		{"[users]", "want one [[users]] table"},
		{appUser + appUser, "listed twice"},
		{appUser + "keys = []", "keys: empty"},
		{edit("passwords", "password"), `user "app": password: unknown key`},
		{edit("['hunter2']", "'hunter2'"), "want a list"},
		{edit("hunter2", "sha256:hunter2"), "64 hex digits"},
		{edit("hunter2", ""), "0 bytes"},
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
