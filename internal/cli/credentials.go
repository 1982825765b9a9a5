package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"unicode"

	"shardkv/internal/transport/certs"
	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
)

const hintCA = "name the cluster's ca.pem with --ca or SHARDKV_CA; on one of its hosts, use sudo with --config /etc/shardkv/shardkv.toml"

var errPlainPort = errors.New("speaks plain text, not TLS")

// credentials say who the command line is, and which nodes it trusts.
type credentials struct {
	user, password string
	rotation       *rotation      // nil unless the password comes from a file
	roots          *x509.CertPool // nil: no CA was named, so the system's count
	caFile         string         // of roots
	loginFile      string         // the node's file that user and password come from, if any

	serverNames map[string]string // by address, the name to verify in place of its host
}

// caSetting takes the CA's file from --ca, else from the environment.
func caSetting(cmd *ucli.Command) (from, file string) {
	if cmd.IsSet("ca") {
		return "--ca", cmd.String("ca")
	}
	return "SHARDKV_CA", os.Getenv("SHARDKV_CA")
}

// readCredentials reads the login in the environment, and the CA in a file that the setting from names.
func readCredentials(from, file string) (c credentials, err error) {
	c.user, c.password = os.Getenv("SHARDKV_USER"), os.Getenv("SHARDKV_PASSWORD")
	if path := os.Getenv("SHARDKV_PASSWORD_FILE"); path != "" && c.password == "" {
		passwords, err := readPasswords(path)
		if err != nil {
			return c, usagef("SHARDKV_PASSWORD_FILE: %v", err)
		}
		c.password = passwords[0]
		c.rotation = &rotation{read: func() ([]string, error) { return readPasswords(path) }}
	}
	switch {
	case strings.ContainsFunc(c.password, unicode.IsControl):
		return c, usagef("SHARDKV_PASSWORD holds a control character, perhaps the end of a line: no password has one")
	case strings.ContainsFunc(c.user, unicode.IsControl) || strings.ContainsAny(c.user, " :"):
		return c, usagef("SHARDKV_USER holds a space, a colon or a control character: no user's name has one")
	}
	if file != "" {
		c.caFile = file
		if c.roots, err = certs.ReadPool(file); err != nil {
			return c, usagef("%s: %v", from, err)
		}
	}
	return c, nil
}

// cutScheme decides how addr is reached. A CA implies TLS, which http:// overrides;
// https:// asks for TLS without one.
func (c credentials) cutScheme(addr string) (scheme, hostPort string) {
	if rest, ok := strings.CutPrefix(addr, "https://"); ok {
		return "https", rest
	}
	if c.roots == nil {
		return "http", addr
	}
	if rest, ok := strings.CutPrefix(addr, "http://"); ok {
		return "http", rest
	}
	return "https", addr
}

// tlsConfig reads the CA anew, since `backup follow` outlives its rotation. While the file cannot
// be read, the one from the start counts.
func (c credentials) tlsConfig(addr string) *tls.Config {
	host, _, _ := net.SplitHostPort(addr)
	config := &tls.Config{RootCAs: c.roots, ServerName: cmp.Or(c.serverNames[addr], host)}
	if c.caFile != "" {
		if roots, err := certs.ReadPool(c.caFile); err == nil {
			config.RootCAs = roots
		}
	}
	return config
}

// dialHTTPS is the http.Transport.DialTLSContext of a client.
func (c credentials) dialHTTPS(ctx context.Context, network, addr string) (net.Conn, error) {
	plain, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return tls.Client(plain, c.tlsConfig(addr)), nil // the transport does the handshake
}

func (c credentials) authorize(req *http.Request, password string) {
	switch {
	case password == "":
	case c.user != "":
		req.SetBasicAuth(c.user, password)
	default:
		req.Header.Set("Authorization", "Bearer "+password)
	}
}

// dial connects to a Redis port. Every error is that of a dial: nothing was sent.
func (c credentials) dial(ctx context.Context, addr string, secure bool) (net.Conn, error) {
	if !secure {
		return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", addr)
	}
	conn, err := (&tls.Dialer{NetDialer: &net.Dialer{Timeout: answerTimeout}, Config: c.tlsConfig(addr)}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Err: err}
	}
	return conn, nil
}

// redisPort asks the node for its Redis port. A CA may be meant for that port
// alone, so a plain HTTP port is asked too if no password crosses a network for it.
func (c *client) redisPort(ctx context.Context) (self api.Node, err error) {
	_, err = c.get(ctx, "/v1/node", nil, answerTimeout, &self)
	host, _, _ := net.SplitHostPort(c.addr)
	if errors.Is(err, errPlainPort) && c.roots != nil && (c.password == "" || net.ParseIP(host).IsLoopback()) {
		plain := *c
		plain.scheme = "http"
		if _, err := plain.get(ctx, "/v1/node", nil, answerTimeout, &self); err != nil || self.ClientTLS {
			return self, err
		}
	}
	return self, err
}

// explainTLS says what to do about a failed handshake; nil if err is something else.
func explainTLS(err error, addr string) error {
	var invalid *tls.CertificateVerificationError
	switch {
	case errors.Is(err, http.ErrSchemeMismatch):
		return fmt.Errorf("%s %w: leave out --ca and SHARDKV_CA, or write --addr http://%[1]s", addr, errPlainPort)
	case errors.As(err, new(tls.RecordHeaderError)):
		return fmt.Errorf("%s does not speak TLS: check the address, and the [tls] table of that node", addr)
	case !errors.As(err, &invalid):
		return nil
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("the TLS certificate of %s is signed by an unknown authority: %s", addr, hintCA)
	case errors.As(err, new(x509.HostnameError)):
		return fmt.Errorf("the TLS certificate of %s is for another host (%q): use a host that it names, or issue it with this --host or with tls.hosts", addr, invalid.Err)
	}
	return fmt.Errorf("the TLS certificate of %s is refused (%w): renew it with `shardkv tls issue`", addr, invalid.Err)
}
