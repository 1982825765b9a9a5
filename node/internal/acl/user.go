// Package acl authenticates users and decides what they may do. It knows neither
// connections nor configuration files, and keeps only the hashes of passwords.
package acl

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
)

// Level is a user's access. Each level includes those below it.
type Level uint8

// The levels.
const (
	None Level = iota
	Read
	Write
	Admin
)

// String returns the level as the configuration spells it.
func (l Level) String() string { return [...]string{"no", "read", "write", "admin"}[l] }

// DefaultName is the user of a client that names none.
const DefaultName = "default"

// User is a name with its rights. It holds no secret and is immutable once shared.
// The zero value may do nothing.
type User struct {
	Name   string
	Access Level
	Keys   []string // glob patterns, the same in every database; none = all keys

	Denied   map[string]bool // names in lower case, such as "flushall" and "config|set"
	Channels []string        // glob patterns; nil = all channels, empty = none
}

// ErrKey is the Redis error for a key outside a user's patterns.
var ErrKey = errors.New("NOPERM No permissions to access a key")

// AllKeys reports whether the user's patterns exclude no key.
func (u *User) AllKeys() bool { return len(u.Keys) == 0 || slices.Contains(u.Keys, "*") }

// CanRead reports whether the user may see the key's name and value.
func (u *User) CanRead(key []byte) bool {
	return u.Access >= Read && (len(u.Keys) == 0 || matchesAny(u.Keys, key))
}

func matchesAny(patterns []string, name []byte) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return glob.Match([]byte(pattern), name, false) })
}

// CheckName returns the Redis error if a command is denied by name. Denying a command denies its subcommands.
func (u *User) CheckName(command string) error {
	container, _, _ := strings.Cut(command, "|")
	if u.Denied[command] || u.Denied[container] {
		return u.Deny(command)
	}
	return nil
}

// Check returns nil if the user's access and keys allow a command on data, and else the Redis error.
// It leaves out CheckName, since the node makes some commands itself, such as the reads of a SORT.
func (u *User) Check(c kv.Command) error {
	if u.Access < Write && (u.Access < Read || c.IsWrite()) {
		return u.Deny(c.Name())
	}
	if u.AllKeys() {
		return nil
	}
	keys := c.Keys()
	if len(keys) == 0 { // it could touch any key
		return u.Deny(c.Name())
	}
	for _, key := range keys {
		if !u.CanRead(key) {
			return ErrKey
		}
	}
	return nil
}

// Deny returns the Redis error for a command that the user may not run.
func (u *User) Deny(command string) error {
	return fmt.Errorf("NOPERM User %s has no permissions to run the '%s' command", u.Name, command)
}
