package config

import (
	"cmp"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"shardkv/internal/transport/certs"
)

// TLS names the node's certificate files and the ports that use them.
type TLS struct {
	CA     string // PEM file with the authorities that sign node certificates
	Cert   string // PEM file with this node's certificate, then any intermediates
	Key    string // PEM file with its private key
	Peer   string // PeerOff, PeerAccept, PeerPrefer or PeerRequire
	Client bool   // the Redis port speaks TLS
	HTTP   bool   // the HTTP port speaks TLS
	CAKey  string // instead of Cert and Key: PEM file with the CA's key, with which the node issues its own certificate
}

// The values of TLS.Peer, in the order of a rolling switch.
const (
	PeerOff     = "off"     // plain text only
	PeerAccept  = "accept"  // accepts both, dials plain text
	PeerPrefer  = "prefer"  // accepts both, dials TLS
	PeerRequire = "require" // TLS only
)

var peerModes = []string{PeerOff, PeerAccept, PeerPrefer, PeerRequire}

// Enabled reports whether any port uses the certificate.
func (t TLS) Enabled() bool { return t.Client || t.HTTP || t.Peer != "" && t.Peer != PeerOff }

// resolve looks for relative paths in dir, the directory of the configuration
// file. One that is not there stays relative to the working directory, as data_dir is.
func (t TLS) resolve(dir string) TLS {
	for _, path := range []*string{&t.CA, &t.CAKey, &t.Cert, &t.Key} {
		if *path == "" || filepath.IsAbs(*path) {
			continue
		}
		if _, err := os.Lstat(filepath.Join(dir, *path)); !os.IsNotExist(err) {
			*path = filepath.Join(dir, *path)
		}
	}
	return t
}

func (j *judge) tls(t TLS) TLS {
	t.Peer = cmp.Or(strings.ToLower(t.Peer), PeerOff)
	if !slices.Contains(peerModes, t.Peer) {
		j.fault("tls.peer", "%q is not a mode: want %q, %q, %q or %q", clip(t.Peer), PeerOff, PeerAccept, PeerPrefer, PeerRequire)
		return t
	}
	const (
		authority = "name the file that `shardkv tls init` writes"
		issued    = "name the file that `shardkv tls issue` writes, or set tls.ca_key instead"
	)
	file := func(key, path string, needed bool, advice string) {
		if needed && path == "" {
			j.caused("tls", key, "needed for TLS: %s", advice)
		}
		j.check(key, !strings.Contains(path, "-----BEGIN"), "want the path of a PEM file, not its content")
	}
	issues := t.CAKey != ""
	file("tls.ca", t.CA, t.Peer != PeerOff || issues, authority)
	file("tls.ca_key", t.CAKey, false, authority)
	file("tls.cert", t.Cert, t.Enabled() && !issues, issued)
	file("tls.key", t.Key, t.Enabled() && !issues, issued)
	j.check("tls.ca_key", !issues || t.Cert == "" && t.Key == "", "with it the node issues its own certificate: remove either this key, or tls.cert and tls.key")
	return t
}

const (
	maxTLSHosts  = 64
	maxPeerNames = 256
)

func (j *judge) tlsHosts(hosts []string, t TLS) {
	j.check("tls.hosts", len(hosts) == 0 || t.CAKey != "", "needs tls.ca_key: without it, give the names to `shardkv tls issue`")
	j.check("tls.hosts", len(hosts) <= maxTLSHosts, "%d hosts: want %d or fewer", len(hosts), maxTLSHosts)
	for _, host := range hosts {
		mistypedIP := strings.Trim(host, "0123456789.") == "" && net.ParseIP(host) == nil
		j.check("tls.hosts", certs.ValidHost(host) && !mistypedIP, "%q is not a host: want a name or an IP address, without a port", clip(host))
	}
}

func (j *judge) peerNames(given []string) (names []string) {
	j.check("tls.peer_names", len(given) <= maxPeerNames, "%d names: want %d or fewer", len(given), maxPeerNames)
	for _, name := range given {
		name = strings.ToLower(strings.TrimSuffix(name, "."))
		j.check("tls.peer_names", validName(strings.TrimPrefix(name, "*.")),
			`%q is not a DNS name: want one without a port, in which only the first label may be "*"`, clip(name))
		names = append(names, name)
	}
	return names
}

// MaxAcceptKeys bounds Gossip.AcceptKeys: a packet may be tried with each.
const MaxAcceptKeys = 8

func acceptKeys(c *Config, v any) string {
	list, why := stringList("keys", "BASE64", v)
	c.Gossip.AcceptKeys = nil
	for _, s := range list {
		key, err := parseGossipKey(s)
		if err != nil {
			return err.Error()
		}
		c.Gossip.AcceptKeys = append(c.Gossip.AcceptKeys, key)
	}
	return why
}

func (j *judge) gossipKeys(name string, keys ...Secret) {
	j.check(name, len(keys) <= MaxAcceptKeys, "%d keys: want %d or fewer", len(keys), MaxAcceptKeys)
	for _, key := range keys {
		j.check(name, slices.Contains([]int{0, 16, 24, 32}, len(key)), "%d bytes: want base64 of 16, 24 or 32 bytes", len(key))
	}
}
