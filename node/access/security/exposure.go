package security

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"shardkv/node/config"
)

// CheckPorts refuses the ports that would let strangers in from the network, unless listen.unprotected has them.
// The error also names the configuration's slips, which are the likely cause.
func CheckPorts(c config.Config) error {
	allowed := slices.Clone(c.Unprotected)
	byRemedy := map[string][]string{}
	for _, p := range unprotected(c) {
		if p.protection != "" && !slices.Contains(allowed, p.name) {
			allowed = append(allowed, p.name)
			byRemedy[p.protection] = append(byRemedy[p.protection], "listen."+p.name)
		}
	}
	if len(byRemedy) == 0 {
		return nil
	}
	refusal := "unprotected beyond loopback: "
	for _, remedy := range slices.Sorted(maps.Keys(byRemedy)) {
		refusal += fmt.Sprintf("%s (%s); ", strings.Join(byRemedy[remedy], ", "), remedy)
	}
	refusal += fmt.Sprintf("use `shardkv init`, or on a trusted network set %s=%s", config.UnprotectedVariable, strings.Join(allowed, ","))
	if slips := c.CheckSlips(); slips != nil {
		return fmt.Errorf("%w; %s", slips, refusal)
	}
	return errors.New(refusal)
}

// Exposure returns a warning for each port that listens beyond loopback without
// protection, and for a private key or a password that every user of the host can read.
func Exposure(c config.Config) (warnings []string) {
	for _, p := range unprotected(c) {
		warnings = append(warnings, fmt.Sprintf("listen.%s: %s is unprotected beyond loopback: %s", p.name, p.addr, strings.Join(p.remedies(), ", and ")))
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
		remedies = append(remedies, p.remedies()...)
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(remedies)
	return []string{fmt.Sprintf("%s has ports that are unprotected beyond loopback (%s): %s",
		c.Name, strings.Join(names, ", "), strings.Join(slices.Compact(remedies), "; "))}
}

// port has what to set for each thing that it lacks, or "".
type port struct {
	name, addr string
	encryption string // keeps those out who can read the network
	protection string // keeps those out who can reach the port
}

func (p port) remedies() []string {
	return slices.DeleteFunc([]string{p.encryption, p.protection}, func(remedy string) bool { return remedy == "" })
}

// unprotected returns the ports beyond loopback that lack anything.
func unprotected(c config.Config) []port {
	login := when(c.Client.Password == "" && len(c.Users) == 0, "set client.password or add [[users]]")
	clientTLS := when(!c.TLS.Client, "set tls.client = true")
	plainGossip := when(slices.Contains(c.Gossip.AcceptKeys, ""), `remove "" from gossip.accept_keys, which makes gossip.key optional`)
	ports := []port{
		{"client", c.Listen.Client, clientTLS, login},
		{"sentinel", c.Listen.Sentinel, clientTLS, login},
		{"peer", c.Listen.Peer, "", when(c.TLS.Peer != config.PeerRequire, `set tls.peer = "require"`)},
		{"gossip", c.Listen.Gossip, "", cmp.Or(when(c.Gossip.Key == "", "set gossip.key"), plainGossip)},
		{"http", c.Listen.HTTP, when(!c.TLS.HTTP, "set tls.http = true"), login},
	}
	return slices.DeleteFunc(ports, func(p port) bool { return len(p.remedies()) == 0 || p.addr == "" || loopback(p.addr) })
}

func when(needed bool, remedy string) string {
	if !needed {
		return ""
	}
	return remedy
}

func loopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}
