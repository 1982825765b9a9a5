package config

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
)

// answerLookups has a name server answer every question with a code of RFC 1035.
func answerLookups(t *testing.T, code byte) {
	before := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = before })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			m := make([]byte, 1024) // on a stream a message follows its length, of two bytes
			n, err := server.Read(m)
			if err != nil {
				return
			}
			m[4] |= 0x80 // an answer
			m[5] = code
			_, _ = server.Write(m[:n])
		}()
		return client, nil
	}}
}

// If this fails, a node with a mistyped name to listen on writes its files before it
// ends, or one whose name server is down is told that its file is wrong.
func TestUnknownNameToListenOn(t *testing.T) {
	const serverFailure, noSuchName = 2, 3
	here := testHost
	here.Lacks = Lacks
	for code, want := range map[byte]string{
		noSuchName:    `f.toml:2: listen.peer: "no.such.host.test:7380" is not an address of this host`,
		serverFailure: "",
	} {
		answerLookups(t, code)
		got := ""
		if _, err := Parse("f.toml", []byte("[listen]\npeer = 'no.such.host.test:7380'"), here); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("code %d:\ngot  %s\nwant %s", code, got, want)
		}
	}
}

func TestSentinelAddresses(t *testing.T) {
	for _, c := range []struct{ listen, advertise, want string }{
		{"", "", `"" <nil>`},
		{"10.0.0.1:26379", "", `"10.0.0.1:26379" <nil>`},
		{"0.0.0.0:26379", "", "advertise.sentinel: needed"},
		{"0.0.0.0:26379", "host:1", `"host:1" <nil>`},
		{"26379", "", `listen.sentinel: "26379" has no port`},
		{"0.0.0.0:7379", "", "listen.sentinel: port 7379 is taken by listen.client"},
		{"0.0.0.0:26379", "127.0.0.1:7379", "advertise.sentinel: the same as advertise.client"},
		{"", "host:1", "advertise.sentinel: this node has no such port"},
	} {
		file := fmt.Appendf(nil, "[listen]\nsentinel = %q\n[advertise]\nsentinel = %q", c.listen, c.advertise)
		parsed, err := Parse("f.toml", file, testHost)
		if got := fmt.Sprintf("%q %v", parsed.Advertise.Sentinel, err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
