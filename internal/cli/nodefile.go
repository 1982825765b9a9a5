package cli

import (
	"net"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"

	"shardkv/internal/transport/certs"
	"shardkv/node/config"

	ucli "github.com/urfave/cli/v3"
)

// packagedFile is a variable so that tests never reach a node that is installed on their host.
var packagedFile = "/etc/shardkv/shardkv.toml"

// setsTLS finds tls.ca_key or tls.http in a file that cannot be parsed.
var setsTLS = regexp.MustCompile(`(?m)^[^#\n]*\b(ca_key\s*=|http\s*=\s*true)`)

// nodeFile is a node's configuration, from which a command takes its address, CA and login.
type nodeFile struct {
	config.Config
	path string
}

// findNodeFile returns the file of --config, the packaged one if that applies, or nil.
func findNodeFile(cmd *ucli.Command) (*nodeFile, error) {
	if cmd.IsSet("config") {
		return readNodeFile(cmd.String("config"))
	}
	inEnv := func(name string) bool { return os.Getenv("SHARDKV_"+name) != "" }
	if cmd.IsSet("addr") || cmd.IsSet("ca") || slices.ContainsFunc([]string{"ADDR", "CA", "USER", "PASSWORD", "PASSWORD_FILE"}, inEnv) {
		return nil, nil
	}
	file, err := readNodeFile(packagedFile)
	if err != nil {
		if text, _ := os.ReadFile(packagedFile); setsTLS.Match(text) {
			return nil, err
		}
	}
	if err != nil || file.TLS.CAKey == "" && !file.TLS.HTTP {
		return nil, nil
	}
	return file, nil
}

// readNodeFile leaves the address at which this host reaches the node in Advertise.HTTP.
func readNodeFile(path string) (*nodeFile, error) {
	here := config.ThisHost()
	// With this host, a wildcard stands for loopback. That needs neither a route nor the service's variables.
	local := config.Host{Name: here.Name, Env: here.Env, Private: []netip.Addr{netip.MustParseAddr("127.0.0.1")}}
	cfg, err := loadConfig(path, local)
	if err != nil {
		return nil, err
	}
	// Without TLS, another cluster could answer on loopback. A certificate that was issued by hand may lack it.
	if !cfg.TLS.HTTP || cfg.TLS.CAKey == "" {
		cfg, err = loadConfig(path, here)
	} else {
		cfg.Advertise.HTTP = ""
		cfg, err = cfg.Complete(local)
	}
	return &nodeFile{cfg, path}, err
}

// clientAt returns a client with the file's CA and login, unless others are given.
func (f *nodeFile) clientAt(cmd *ucli.Command, from, addr string) (*client, error) {
	caFrom, ca := f.path+": tls.ca", f.TLS.CA
	if cmd.IsSet("ca") {
		caFrom, ca = "--ca", cmd.String("ca")
	}
	creds, err := readCredentials(caFrom, ca)
	if err != nil {
		return nil, err
	}
	if os.Getenv("SHARDKV_ADDR") != "" { // That login was set for the address which --config outranks.
		creds.user = ""
		creds.password = ""
		creds.rotation = nil
	}
	creds.serverNames = f.serverNames()
	switch {
	case strings.Contains(addr, "://"):
	case f.TLS.HTTP:
		addr = "https://" + addr
	case ca != "":
		addr = "http://" + addr
	}
	cl, err := newClientAt(creds, from, addr)
	if err != nil || cl.user != "" || cl.password != "" {
		return cl, err
	}
	cl.user, cl.password = f.admin()
	cl.loginFile = f.path
	if cl.password != "" {
		cl.rotation = &rotation{read: func() ([]string, error) { return passwordsInNodeFile(f.path, cl.user) }}
	}
	if cl.password != "" && !f.owns(cl) {
		return nil, usagef("the login in %s goes only to its own node, or over TLS with its tls.ca: leave out --config, and set SHARDKV_USER and SHARDKV_PASSWORD for %s", f.path, cl.addr)
	}
	return cl, nil
}

// serverNames has the node's own addresses verified by a name that its certificate has, if it lacks them.
// A company's certificate seldom has IP addresses.
func (f *nodeFile) serverNames() map[string]string {
	chain, err := certs.Read(f.TLS.Cert)
	if err != nil || len(chain[0].DNSNames) == 0 {
		return nil
	}
	names := map[string]string{}
	for _, addr := range []string{f.Advertise.HTTP, f.Advertise.Client} {
		if host, _, _ := net.SplitHostPort(addr); chain[0].VerifyHostname(host) != nil {
			names[addr] = strings.Replace(chain[0].DNSNames[0], "*", "node", 1)
		}
	}
	return names
}

// seedClients returns clients for the hosts of gossip.join, at this node's HTTP port. It leaves out those
// that may not get the login.
func (f *nodeFile) seedClients(cmd *ucli.Command) (clients []*client) {
	_, port, _ := net.SplitHostPort(f.Advertise.HTTP)
	for _, seed := range f.Gossip.Join {
		host, _, _ := net.SplitHostPort(seed)
		cl, err := f.clientAt(cmd, f.path, net.JoinHostPort(host, port))
		if err == nil && (cl.password == "" || f.owns(cl)) {
			clients = append(clients, cl)
		}
	}
	return clients
}

// owns says whether a client can only reach the file's own cluster.
func (f *nodeFile) owns(cl *client) bool {
	if f.TLS.HTTP && cl.scheme != "https" {
		return false
	}
	if f.TLS.HTTP && f.TLS.CA != "" {
		roots, err := certs.ReadPool(f.TLS.CA)
		return err == nil && roots.Equal(cl.roots)
	}
	return cl.addr == f.Advertise.HTTP
}

// admin returns the login of an admin whose password is in clear text, preferably one without limits.
func (f *nodeFile) admin() (user, password string) {
	if f.Client.Password != "" {
		return "", string(f.Client.Password)
	}
	for _, u := range f.Users {
		at := slices.IndexFunc(u.Passwords, func(p config.Secret) bool { return !strings.HasPrefix(string(p), config.HashPrefix) })
		if u.Access != config.AccessAdmin || u.Stored || at < 0 {
			continue
		}
		user, password = u.Name, string(u.Passwords[at])
		if u.Keys == nil && len(u.Deny) == 0 {
			break
		}
	}
	return user, password
}
