package rediscopy

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/base/textfile"
)

// Endpoint says how to reach a server.
type Endpoint struct {
	Addr           string
	User, Password string
	TLS            *tls.Config   // nil for plain text
	Timeout        time.Duration // for a reply; 0 means defaultTimeout

	clientName string // optional, for CLIENT SETNAME
}

const allDatabases = -1

// URL is a Redis and the databases to copy.
type URL struct {
	Endpoint
	db int
}

// ParseURL reads redis[s]://[[USER]:PASSWORD@]HOST[:PORT][/DB]. Its errors quote
// nothing, since any part of a malformed URL may belong to the password.
func ParseURL(text string) (URL, error) {
	bad := errors.New("the URL must be redis://[[USER]:PASSWORD@]HOST[:PORT][/DB], or rediss:// for TLS; percent-encode special characters in the password")
	u, err := url.Parse(strings.TrimSpace(text))
	if err != nil || u.Scheme != "redis" && u.Scheme != "rediss" || u.Hostname() == "" || strings.ContainsAny(text, "?#") {
		return URL{}, bad
	}
	port := cmp.Or(u.Port(), "6379")
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return URL{}, bad
	}
	s := URL{Endpoint{Addr: net.JoinHostPort(u.Hostname(), port)}, allDatabases}
	if path := strings.Trim(u.Path, "/"); path != "" {
		if s.db, err = strconv.Atoi(path); err != nil || s.db < 0 {
			return URL{}, bad
		}
	}
	if password, ok := u.User.Password(); ok {
		s.User, s.Password = u.User.Username(), password
	} else {
		s.Password = u.User.Username() // as redis-cli reads PASSWORD@HOST
	}
	if u.Scheme == "rediss" {
		s.TLS = &tls.Config{ServerName: u.Hostname()}
	}
	return s, nil
}

func (s URL) covers(db int) bool { return s.db == allDatabases || s.db == db }

// Name tells apart sources, without their credentials.
func (s URL) Name() string { return fmt.Sprint(s.Addr, "/", s.db) }

// LoadTLS reads the PEM files of a CA and a client certificate; each is optional.
func (s *URL) LoadTLS(ca, cert, key string) error {
	if s.TLS == nil && ca+cert+key != "" {
		return errors.New("certificates for Redis need a rediss:// URL")
	}
	if ca != "" {
		pem, err := os.ReadFile(ca)
		if err != nil {
			return fmt.Errorf("the CA for Redis: %w", err)
		}
		s.TLS.RootCAs = x509.NewCertPool()
		if !s.TLS.RootCAs.AppendCertsFromPEM(textfile.Normalize(pem)) {
			return fmt.Errorf("%s holds no PEM certificate", ca)
		}
	}
	if cert+key != "" {
		pair, err := tls.LoadX509KeyPair(cmp.Or(cert, key), cmp.Or(key, cert))
		if err != nil {
			return fmt.Errorf("the client certificate for Redis: %w", err)
		}
		s.TLS.Certificates = []tls.Certificate{pair}
	}
	return nil
}
