package security

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"shardkv/node/config"
)

// Exposure returns a warning for each port that listens beyond loopback without
// protection, and for a private key that every user of the host can read.
func Exposure(c config.Config) (warnings []string) {
	anonymous := c.Client.Password == "" && len(c.Users) == 0
	const addUsers = "set client.password or add [[users]]"
	forClients := append(when(!c.TLS.Client, "set tls.client = true"), when(anonymous, addUsers)...)
	for _, p := range []struct {
		name, addr string
		remedies   []string
	}{
		{"client", c.Listen.Client, forClients},
		{"sentinel", c.Listen.Sentinel, forClients},
		{"peer", c.Listen.Peer, when(c.TLS.Peer != config.PeerRequire, `set tls.peer = "require"`)},
		{"gossip", c.Listen.Gossip, append(when(c.Gossip.Key == "", "set gossip.key"),
			when(slices.Contains(c.Gossip.AcceptKeys, ""), `remove "" from gossip.accept_keys`)...)},
		{"http", c.Listen.HTTP, append(when(!c.TLS.HTTP, "set tls.http = true"), when(anonymous, addUsers)...)},
	} {
		if len(p.remedies) > 0 && p.addr != "" && !loopback(p.addr) {
			warnings = append(warnings, fmt.Sprintf("listen.%s: %s is unprotected beyond loopback: %s", p.name, p.addr, strings.Join(p.remedies, ", and ")))
		}
	}
	if info, err := os.Stat(c.TLS.Key); err == nil && info.Mode()&0o004 != 0 {
		warnings = append(warnings, fmt.Sprintf("tls.key: every user can read %s: give it mode 0600", c.TLS.Key))
	}
	return warnings
}

func when(needed bool, remedy string) []string {
	if !needed {
		return nil
	}
	return []string{remedy}
}

func loopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}
