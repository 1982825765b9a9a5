package config

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"shardkv/node/access/acl"
)

// UnprotectedVariable sets listen.unprotected. Release 0.8.0 ignores it, but refuses the key.
const UnprotectedVariable = envPrefix + "LISTEN_UNPROTECTED"

// portNames are the values of listen.unprotected.
var portNames = []string{"client", "sentinel", "http", "peer", "gossip"}

// protectingKeys are those whose variable must not be misspelled, since a port would stay open unnoticed.
var protectingKeys = []string{
	"client.password", "client.password_file", "users", "gossip.key", "gossip.key_file", "tls.peer", "tls.client", "tls.http",
}

// CheckSlips refuses an attempt to protect the node that has no effect, such as an empty password.
// Parse lets that pass, because the command line reads a node's file too, in another environment.
func (c Config) CheckSlips() error {
	if len(c.slips) == 0 {
		return nil
	}
	return errors.New(strings.Join(c.slips, "; "))
}

// emptyPasswordSlips judges a tree whose variables and files of secrets have been read.
func emptyPasswordSlips(tree map[string]any, env map[string]string) (slips []string) {
	password := tableOf(tree, "client.password")["password"]
	if password == "" {
		return []string{"client.password is empty: give a password, or delete the key"}
	}
	for _, name := range []string{envName("client.password"), envName("client.password" + fileSuffix)} {
		if value, isSet := env[name]; isSet && value == "" && password == nil {
			slips = append(slips, name+" is empty: give it a value, or unset it")
		}
	}
	return slips
}

// unprotected returns the names in lower case.
func (j *judge) unprotected(ports []string) (names []string) {
	for _, port := range ports {
		name := strings.ToLower(port)
		j.check("listen.unprotected", slices.Contains(portNames, name), "%q is not a port: want some of %s", clip(port), strings.Join(portNames, ", "))
		names = append(names, name)
	}
	return names
}

// hashIn returns the hash that a password spells behind any prefix, such as HashPrefix or the # of ACL LIST.
func hashIn(password Secret) (sum acl.Hash, ok bool) {
	digits := password[max(0, len(password)-hex.EncodedLen(sha256.Size)):]
	n, err := hex.Decode(sum[:], []byte(digits))
	return sum, err == nil && n == sha256.Size
}

// hashesNothing recognizes what sha256sum prints for an unset shell variable.
func hashesNothing(password Secret) bool {
	sum, ok := hashIn(password)
	return ok && sum.OfNothing()
}

// userHash refuses a hash that would let strangers in. One in another form than HashPrefix would itself be the password.
func (j *judge) userHash(password Secret) {
	_, isHash := hashIn(password)
	prefix := string(password[:max(0, len(password)-hex.EncodedLen(sha256.Size))])
	mistyped := prefix == "#" || prefix != HashPrefix && strings.EqualFold(prefix, HashPrefix)
	j.check("passwords", !hashesNothing(password), "one is the hash of an empty password, which would let anybody in: hash the password again")
	j.check("passwords", !isHash || !mistyped, "a hash begins with %q, and so would count as clear text: write %q", prefix, HashPrefix)
}
