package transport

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/certtest"
	"shardkv/internal/transport/certs"
	"shardkv/internal/version"
)

// tlsPair opens the nodes a and b with valid certificates.
func tlsPair(t *testing.T, ca *certtest.CA, modeA, modeB TLSMode) (a, b *Transport) {
	r := newRig(t, false)
	a, b = r.open("a", nil), r.open("b", nil)
	a.SetTLS(TLS{Mode: modeA, Certificate: ca.Issue("a", certtest.Year), Roots: ca.Roots})
	b.SetTLS(TLS{Mode: modeB, Certificate: ca.Issue("b", certtest.Year), Roots: ca.Roots})
	return a, b
}

func dialB(t *testing.T, from *Transport) (net.Conn, error) {
	conn, err := from.dial(within(t, 10*time.Second), preface{Target: "b", Type: streamAsks})
	if err == nil {
		t.Cleanup(func() { conn.Close() })
	}
	return conn, err
}

func TestTLSModes(t *testing.T) {
	ca := certtest.New(t)
	for dialer, row := range [4][4]string{
		TLSOff:     {"unencrypted", "unencrypted", "unencrypted", "plain text is refused"},
		TLSAccept:  {"unencrypted", "unencrypted", "unencrypted", "plain text is refused"},
		TLSPrefer:  {"unencrypted", "secure", "secure", "secure"},
		TLSRequire: {`is not "off"`, "secure", "secure", "secure"},
	} {
		for acceptor, want := range row {
			a, _ := tlsPair(t, ca, TLSMode(dialer), TLSMode(acceptor))
			got := "unencrypted"
			if conn, err := dialB(t, a); err != nil {
				got = err.Error()
			} else if _, ok := conn.(*namedConn).Conn.(tlsConn); ok {
				got = "secure"
			}
			if !strings.Contains(got, want) {
				t.Errorf("mode %d dials mode %d: %s, want %s", dialer, acceptor, got, want)
			}
		}
	}
}

func TestTLSRefusesBadCertificates(t *testing.T) {
	ca, other := certtest.New(t), certtest.New(t)
	goodA, goodB := ca.Issue("a", certtest.Year), ca.Issue("b", certtest.Year)
	for name, c := range map[string]struct {
		a, b tls.Certificate
		want string // "" where a reset may overtake the acceptor's alert
	}{
		"dialer without one":     {tls.Certificate{}, goodB, ""},
		"dialer of another CA":   {other.Issue("a", certtest.Year), goodB, ""},
		"dialer expired":         {ca.Issue("a", certtest.Expired), goodB, ""},
		"dialer with b's":        {goodB, goodB, "belongs to"},
		"acceptor of another CA": {goodA, other.Issue("b", certtest.Year), "unknown authority"},
		"acceptor expired":       {goodA, ca.Issue("b", certtest.Expired), "expired"},
		"acceptor with a's":      {goodA, goodA, `belongs to "a", not to node "b"`},
	} {
		for _, mode := range []TLSMode{TLSPrefer, TLSRequire} { // a bad certificate never falls back to plain text
			a, b := tlsPair(t, ca, mode, mode)
			a.SetTLS(TLS{Mode: mode, Certificate: c.a, Roots: ca.Roots})
			b.SetTLS(TLS{Mode: mode, Certificate: c.b, Roots: ca.Roots})
			if _, err := dialB(t, a); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s, mode %d: %v, want an error with %q", name, mode, err, c.want)
			}
		}
	}
}

func TestTLSRefusesUnknownNode(t *testing.T) {
	t.Parallel()
	ca, r := certtest.New(t), newRig(t, false)
	a := r.open("a", func(id *Identity) { id.Node = "stranger" })
	a.SetTLS(TLS{Mode: TLSRequire, Certificate: ca.Issue("stranger", certtest.Year), Roots: ca.Roots})
	r.open("b", nil).SetTLS(TLS{Mode: TLSRequire, Certificate: ca.Issue("b", certtest.Year), Roots: ca.Roots})
	if _, err := dialB(t, a); !errors.Is(err, ErrRefused) {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestTLSStalledHandshake(t *testing.T) {
	t.Parallel()
	a, b := tlsPair(t, certtest.New(t), TLSRequire, TLSRequire)
	stalled, err := net.Dial("tcp", b.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer stalled.Close()
	stalled.Write([]byte{handshakeRecord, 3, 1})
	if _, err := dialB(t, a); err != nil {
		t.Errorf("beside a stalled handshake: %v", err)
	}
	stalled.SetDeadline(time.Now().Add(10 * prefaceTimeout))
	if _, err := io.ReadAll(stalled); err != nil {
		t.Errorf("the stalled connection was not closed: %v", err)
	}
}

func TestSetTLSClosesWhatItNoLongerAllows(t *testing.T) {
	ca, other := certtest.New(t), certtest.New(t)
	renewed := ca.Issue("a", certtest.Year)
	for name, c := range map[string]struct {
		before TLSMode
		after  TLS
		closed bool
	}{
		"plain text, still dialed": {TLSOff, TLS{Mode: TLSAccept, Certificate: renewed, Roots: ca.Roots}, false},
		"plain text, now refused":  {TLSAccept, TLS{Mode: TLSRequire, Certificate: renewed, Roots: ca.Roots}, true},
		"certificate renewed":      {TLSRequire, TLS{Mode: TLSRequire, Certificate: renewed, Roots: ca.Roots}, false},
		"CA dropped":               {TLSRequire, TLS{Mode: TLSRequire, Certificate: renewed, Roots: other.Roots}, true},
	} {
		a, _ := tlsPair(t, ca, c.before, c.before)
		conn, err := dialB(t, a)
		if err != nil {
			t.Fatal(err)
		}
		a.SetTLS(c.after)
		if err := conn.SetDeadline(time.Time{}); errors.Is(err, net.ErrClosed) != c.closed {
			t.Errorf("%s: %v, want closed = %v", name, err, c.closed)
		}
	}
}

func TestPeerNames(t *testing.T) {
	ca := certtest.New(t)
	authority, err := certs.ReadAuthority(ca.Dir)
	if err != nil {
		t.Fatal(err)
	}
	names := []string{"*.kv.example.com", "one.example.com"}
	for dnsName, accepted := range map[string]bool{
		"*.kv.example.com": true, "A.KV.example.com": true, "one.example.com": true,
		"kv.example.com": false, "a.b.kv.example.com": false, "akv.example.com": false, "*.example.com": false, "web.example.com": false,
	} {
		cert, err := certs.Issue(authority, "one.example.com", []string{"other.test", dnsName}, authority.Leaf.NotAfter)
		if err != nil {
			t.Fatal(err)
		}
		for _, holder := range []string{"a", "b"} {
			r := newRig(t, false)
			nodes := map[string]*Transport{"a": r.open("a", nil), "b": r.open("b", nil)}
			configure := func(peerNames []string) {
				for name, node := range nodes {
					own := cert
					if name != holder {
						own = ca.Issue(name, certtest.Year)
					}
					node.SetTLS(TLS{Mode: TLSRequire, Certificate: own, Roots: ca.Roots, PeerNames: peerNames})
				}
			}
			configure(names)
			conn, err := dialB(t, nodes["a"])
			if (err == nil) != accepted || err != nil && !strings.Contains(err.Error(), "tls.peer_names") {
				t.Fatalf("%s at %s: %v", dnsName, holder, err)
			}
			if accepted && holder == "b" {
				configure(nil)
				if err := conn.SetDeadline(time.Time{}); !errors.Is(err, net.ErrClosed) {
					t.Errorf("%s stays connected without the peer names: %v", dnsName, err)
				}
			}
		}
	}
}

func TestVersionOfOverTLS(t *testing.T) {
	a, b := tlsPair(t, certtest.New(t), TLSRequire, TLSRequire)
	c := a.config
	c.TLS = *a.tls.Load()
	if v, err := VersionOf(t.Context(), c, "b", b.Addr().String()); err != nil || v != version.Floor {
		t.Errorf("version %d, %v", v, err)
	}
}
