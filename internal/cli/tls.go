package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"
	"unicode"

	"shardkv/internal/transport/certs"
	"shardkv/node/config"

	ucli "github.com/urfave/cli/v3"
)

const (
	authorityDays      = 3650
	maxCertificateDays = 36500
)

func (c *command) tls() *ucli.Command {
	days := func(n int) ucli.Flag { return &ucli.IntFlag{Name: "days", Usage: "valid for `N` days", Value: n} }
	return &ucli.Command{
		Name: "tls", Usage: "make a certificate authority and the certificates of nodes",
		Commands: []*ucli.Command{{
			Name: "init", Usage: "write a new authority to DIR/ca.pem and DIR/ca-key.pem", ArgsUsage: "DIR",
			Flags: []ucli.Flag{days(authorityDays)}, Before: arity(1, 1), Action: c.tlsInit,
		}, {
			Name: "issue", Usage: "write or renew DIR/NAME.pem and DIR/NAME-key.pem for the node NAME", ArgsUsage: "DIR NAME --host HOST…",
			Flags: []ucli.Flag{
				&ucli.StringSliceFlag{Name: "host", Config: trimmed, Usage: "name or IP address `HOST` at which clients reach the node; repeat for more"}, days(365),
			},
			Before: arity(2, -1), Action: c.tlsIssue,
		}},
	}
}

func (c *command) tlsInit(ctx context.Context, cmd *ucli.Command) error {
	raw, notAfter, err := certificateFlags(cmd)
	if err != nil {
		return err
	}
	dir := cmd.Args().First()
	cert, key := certs.Paths(dir, certs.AuthorityName)
	for _, path := range []string{cert, key} {
		if _, err := os.Lstat(path); err == nil {
			return fmt.Errorf("%s exists, and a CA is never overwritten: name another directory for a new one", path)
		}
	}
	ca, err := certs.NewAuthority(notAfter)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return c.writeCertificate(raw, dir, certs.AuthorityName, ca)
}

func (c *command) tlsIssue(ctx context.Context, cmd *ucli.Command) error {
	raw, notAfter, err := certificateFlags(cmd)
	if err != nil {
		return err
	}
	dir, name := cmd.Args().Get(0), cmd.Args().Get(1)
	if err := checkCertificateName(name); err != nil {
		return err
	}
	hosts, err := certificateHosts(cmd)
	if err != nil {
		return err
	}
	ca, err := certs.ReadAuthority(dir)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w; name the directory that `shardkv tls init` wrote", err)
	} else if err != nil {
		return err
	}
	cert, err := certs.Issue(ca, name, hosts, notAfter)
	if err != nil {
		return err
	}
	return c.writeCertificate(raw, dir, name, cert)
}

func certificateFlags(cmd *ucli.Command) (raw bool, notAfter time.Time, err error) {
	days := cmd.Int("days")
	if days < 1 || days > maxCertificateDays {
		return false, notAfter, usagef("--days %d: want 1 to %d", days, maxCertificateDays)
	}
	raw, err = asJSON(cmd)
	return raw, time.Now().AddDate(0, 0, days), err
}

func checkCertificateName(name string) error {
	unfit := func(r rune) bool { return r == '/' || r == unicode.ReplacementChar || !unicode.IsPrint(r) }
	switch lower := strings.ToLower(name); {
	case name == "" || len(name) > config.MaxName || strings.ContainsFunc(name, unfit):
		return usagef("%q: want the node's name, 1 to %d printable bytes without a slash", clip(name), config.MaxName)
	case lower == certs.AuthorityName || strings.HasSuffix(lower, "-key"):
		return usagef("%s.pem is the file name of the CA or of a key: give the node another name", name)
	}
	return nil
}

// certificateHosts takes further arguments as hosts too, for `--host a b`.
func certificateHosts(cmd *ucli.Command) ([]string, error) {
	if !cmd.IsSet("host") {
		return nil, usagef("tls issue needs --host HOST for each name or IP address at which clients reach the node")
	}
	hosts := append(cmd.StringSlice("host"), cmd.Args().Slice()[2:]...)
	for _, host := range hosts {
		if !certs.ValidHost(host) {
			return nil, usagef("--host %q: want a host name or an IP address, without a port", clip(host))
		}
	}
	return hosts, nil
}

func (c *command) writeCertificate(raw bool, dir, name string, pair tls.Certificate) error {
	if err := certs.Write(dir, name, pair); err != nil {
		return err
	}
	cert, key := certs.Paths(dir, name)
	if raw {
		return c.printJSON(map[string]any{"cert": cert, "key": key, "expires": pair.Leaf.NotAfter})
	}
	return c.print(fmt.Sprintf("wrote %s and %s, valid until %s\n", cert, key, pair.Leaf.NotAfter.Format(time.DateOnly)))
}
