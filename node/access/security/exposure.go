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
// protection, and for a private key or a password that every user of the host can read.
func Exposure(c config.Config) (warnings []string) {
	for _, p := range unprotected(c) {
		warnings = append(warnings, fmt.Sprintf("listen.%s: %s is unprotected beyond loopback: %s", p.name, p.addr, strings.Join(p.remedies, ", and ")))
	}
	for _, key := range []struct{ name, path string }{{"tls.key", c.TLS.Key}, {"tls.ca_key", c.TLS.CAKey}} {
		if readableByAll(key.path) {
			warnings = append(warnings, fmt.Sprintf("%s: every user can read %s: run `chmod o-rwx` on it", key.name, key.path))
		}
	}
	for _, path := range slices.Compact(slices.Sorted(slices.Values(c.ClearPaths()))) {
		if readableByAll(path) {
			warnings = append(warnings, fmt.Sprintf("every user can read %s, which has a password or a gossip key in clear text: give it the group of the node's user and mode 0640", path))
		}
	}
	return warnings
}

func readableByAll(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&0o004 != 0
}

// OpenPorts sums up the unprotected ports in one warning, since status has those of every node.
func OpenPorts(c config.Config) []string {
	var names, remedies []string
	for _, p := range unprotected(c) {
		names = append(names, p.name)
		remedies = append(remedies, p.remedies...)
	}
	slices.Sort(remedies)
	return when(len(names) > 0, fmt.Sprintf("%s has ports that are unprotected beyond loopback (%s): %s",
		c.Name, strings.Join(names, ", "), strings.Join(slices.Compact(remedies), "; ")))
}

type port struct {
	name, addr string
	remedies   []string
}

func unprotected(c config.Config) []port {
	anonymous := c.Client.Password == "" && len(c.Users) == 0
	const addUsers = "set client.password or add [[users]]"
	forClients := append(when(!c.TLS.Client, "set tls.client = true"), when(anonymous, addUsers)...)
	ports := []port{
		{"client", c.Listen.Client, forClients},
		{"sentinel", c.Listen.Sentinel, forClients},
		{"peer", c.Listen.Peer, when(c.TLS.Peer != config.PeerRequire, `set tls.peer = "require"`)},
		{"gossip", c.Listen.Gossip, append(when(c.Gossip.Key == "", "set gossip.key"),
			when(slices.Contains(c.Gossip.AcceptKeys, ""), `remove "" from gossip.accept_keys`)...)},
		{"http", c.Listen.HTTP, append(when(!c.TLS.HTTP, "set tls.http = true"), when(anonymous, addUsers)...)},
	}
	return slices.DeleteFunc(ports, func(p port) bool { return len(p.remedies) == 0 || p.addr == "" || loopback(p.addr) })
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
