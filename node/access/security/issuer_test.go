package security

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/tooling/certtest"
	"shardkv/internal/transport/certs"
	"shardkv/node/config"
)

func selfIssuing(t *testing.T, caLife time.Duration) config.Config {
	dir := t.TempDir()
	ca, err := certs.NewAuthority(time.Now().Add(caLife))
	if err == nil {
		err = certs.Write(dir, certs.AuthorityName, ca)
	}
	if err != nil {
		t.Fatal(err)
	}
	cert, key := certs.Paths(dir, certs.AuthorityName)
	return config.Config{Name: "a", TLS: config.TLS{CA: cert, CAKey: key, Peer: config.PeerRequire, Client: true}}
}

func mustLoad(t *testing.T, c config.Config) *Credentials {
	t.Helper()
	creds, err := Load(c)
	if err != nil {
		t.Fatal(err)
	}
	return creds
}

func TestOwnCertificateCoversItsHosts(t *testing.T) {
	c := selfIssuing(t, day)
	c.Listen.Client = "0.0.0.0:1"
	c.Advertise.Client = "a.example.com.:1"
	c.TLSHosts = []string{"*.kv.example.com"}
	c.Gossip.Join = []string{"127.0.0.9:1", "203.0.113.9:1"}
	creds := mustLoad(t, c)
	for host, want := range map[string]bool{
		"a": true, "localhost": true, "::1": true, "a.example.com": true, "eu.kv.example.com": true, "127.0.0.9": true,
		"203.0.113.9": false, "0.0.0.0": false,
	} {
		if err := creds.chain[0].VerifyHostname(host); (err == nil) != want {
			t.Errorf("%s: %v, want covered = %v", host, err, want)
		}
	}
	c.Name = "nœud 1"
	if mustLoad(t, c).renewalDue() {
		t.Error("a new certificate is due for renewal")
	}
}

func TestOwnCertificateIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := selfIssuing(t, 3*certtest.Year)
		<-time.After(certtest.Year) // switched off
		first := mustLoad(t, c)
		os.Remove(c.TLS.CAKey)
		current := first
		var r Renewal
		renewals := 0
		for range 700 {
			<-time.After(day)
			if next, _ := r.Check(current); next != nil {
				current = next
				renewals++
			}
			if warnings := current.Expiry(time.Now()); warnings != nil {
				t.Fatal(warnings)
			}
		}
		if renewals != 11 {
			t.Errorf("%d renewals in 700 days, want one every 60", renewals)
		}
		if !certs.StillTrusted(first.chain[:1], current.Peer.Roots) {
			t.Error("a renewal would close the connections that began with the first certificate")
		}
		if certs.StillTrusted(first.chain[:1], certtest.New(t).Roots) {
			t.Error("those connections would outlast their CA")
		}
		if got := strings.Join(current.Expiry(time.Now().Add(20*day)), ""); !strings.Contains(got, "rotate the CA") {
			t.Errorf("ten days before the CA ends: %q", got)
		}
		<-time.After(certtest.Year)
		if certs.StillTrusted(first.chain[:1], current.Peer.Roots) {
			t.Error("an expired CA is still trusted")
		}
	})
}

func TestUncoveredAddress(t *testing.T) {
	c := config.Config{Name: "a", TLS: issue(certtest.New(t), "a", day)}
	c.Advertise = config.Addresses{Client: "10.0.0.1:1", Sentinel: "10.0.0.1:2", HTTP: "127.0.0.1:3"}
	c.TLS.HTTP = true
	if got := mustLoad(t, c).Uncovered(); got != nil {
		t.Errorf("with plain clients: %q", got)
	}
	c.TLS.Client = true
	if got := mustLoad(t, c).Uncovered(); len(got) != 1 || !strings.Contains(got[0], "--host 10.0.0.1") {
		t.Errorf("got %q, want one warning with the address", got)
	}
}
