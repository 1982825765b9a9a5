package config

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/BurntSushi/toml"

	"shardkv/internal/kv"
	"shardkv/node/access/acl"
	"shardkv/node/redis/command"
)

// User is one [[users]] table.
type User struct {
	Name      string   // unique; printable, without spaces or colons
	Passwords []Secret // at least one: clear text, or HashPrefix and 64 hex digits
	Access    string   // AccessRead, AccessWrite or AccessAdmin
	Keys      []string // glob patterns; nil = all keys
	Deny      []string // commands and subcommands in any case, such as "config|set"
	Channels  []string // glob patterns; nil = all channels, empty = none
	Stored    bool     // the cluster stores it once, and then ignores this table
}

// The values of User.Access.
const (
	AccessRead  = "read"
	AccessWrite = "write"
	AccessAdmin = "admin"
)

var accessLevels = []string{AccessRead, AccessWrite, AccessAdmin} // ascending

const (
	// DefaultUser is the user whose password is Client.Password.
	DefaultUser = "default"
	// HashPrefix marks a user's password that is given as its SHA-256.
	HashPrefix = "sha256:"

	maxPasswords = 8  // of one user
	maxPatterns  = 64 // of one user's keys, and of its channels
)

// userTables accepts [[users]] tables and an array of inline tables.
func userTables(v any) (tables []map[string]any, why string) {
	const wanted = "one [[users]] table for each user"
	tables, ok := v.([]map[string]any)
	inline, isList := v.([]any)
	if !ok && !isList {
		return nil, want(wanted, v)
	}
	for _, item := range inline {
		table, ok := item.(map[string]any)
		if !ok {
			return nil, want(wanted, item)
		}
		tables = append(tables, table)
	}
	return tables, ""
}

func users(c *Config, v any) string {
	tables, why := userTables(v)
	if why != "" {
		return why
	}
	var fault *userFault
	c.Users, fault = readUsers(tables)
	if fault != nil {
		return fault.text
	}
	return ""
}

// userFault is what is wrong with one key of the user at an index.
type userFault struct {
	index     int
	key, text string
}

func (u User) fault(index int, key, why string) *userFault {
	return &userFault{index, key, fmt.Sprintf("%s: %s: %s", u.label(index), clip(key), why)}
}

// readUsers returns the users before the first one that cannot be read.
func readUsers(tables []map[string]any) (all []User, _ *userFault) {
	for i, table := range tables {
		var u User
		u.Name, _ = table["name"].(string)
		for _, key := range slices.Sorted(maps.Keys(table)) {
			if why := u.set(key, table[key]); why != "" {
				return all, u.fault(i, key, why)
			}
		}
		all = append(all, u)
	}
	return all, nil
}

// faultyUserLine returns the line of the first fault in a file's users, or 0.
func faultyUserLine(text string, users any, defaultPassword Secret) int {
	tables, _ := userTables(users)
	all, fault := readUsers(tables)
	fault = cmp.Or(fault, checkUsers(all, defaultPassword))
	if fault == nil {
		return 0
	}
	_, hasKey := tables[fault.index][fault.key]
	return firstLine(text, func(_ toml.MetaData, tree map[string]any) bool {
		sofar, _ := userTables(tree["users"])
		return len(sofar) > fault.index && (!hasKey || sofar[fault.index][fault.key] != nil)
	})
}

// set stores one key of the user's table and returns what is wrong with it.
func (u *User) set(key string, v any) (why string) {
	switch key {
	case "name", "access":
		s, ok := v.(string)
		if !ok {
			return want("a string in quotes", v)
		}
		if key == "access" {
			u.Access = strings.ToLower(s)
		}
	case "passwords":
		var list []string
		list, why = stringList("passwords", "…", v)
		for _, p := range list {
			u.Passwords = append(u.Passwords, Secret(p))
		}
	case "keys":
		if u.Keys, why = stringList("patterns", "app:*", v); why == "" && len(u.Keys) == 0 {
			return "empty: list patterns, or leave the key out for all keys"
		}
	case "deny":
		u.Deny, why = stringList("commands", "flushall", v)
	case "channels":
		u.Channels, why = stringList("patterns", "app:*", v)
		if u.Channels == nil {
			u.Channels = []string{}
		}
	case "stored":
		var ok bool
		if u.Stored, ok = v.(bool); !ok {
			return want("true or false", v)
		}
	default:
		return "unknown key: want name, passwords, access, keys, deny, channels or stored"
	}
	return why
}

// label names the user at index i in a fault.
func (u User) label(i int) string {
	if u.Name == "" {
		return fmt.Sprintf("user %d", i+1)
	}
	return fmt.Sprintf("user %q", clip(u.Name))
}

func (j *judge) users(all []User, defaultPassword Secret) {
	if fault := checkUsers(all, defaultPassword); fault != nil {
		j.fault("users", "%s", fault.text)
	}
}

// checkUsers returns the first fault, or nil.
func checkUsers(all []User, defaultPassword Secret) *userFault {
	seen := map[string]bool{}
	hasAdmin := defaultPassword != "" || slices.ContainsFunc(all, func(u User) bool { return u.Access == AccessAdmin && !u.Stored })
	for i, u := range all {
		var own judge
		own.user(u)
		own.check("name", !seen[u.Name], "listed twice")
		own.check("name", u.Name != DefaultUser || defaultPassword == "", "client.password defines this user too: move that password to passwords")
		own.check("stored", !u.Stored || hasAdmin, "the file needs one admin that is not stored: add one, or set client.password")
		seen[u.Name] = true
		if len(own.faults) > 0 {
			return u.fault(i, own.faults[0].Key, own.faults[0].Text)
		}
	}
	return nil
}

func (j *judge) user(u User) {
	j.check("name", u.Name != "", "missing: give the user a name")
	j.name("name", u.Name)
	j.check("name", !strings.ContainsAny(u.Name, " :"), "holds a space or a colon: leave them out")
	j.check("passwords", len(u.Passwords) > 0, "missing: want at least one")
	j.check("passwords", len(u.Passwords) <= maxPasswords, "%d passwords: want %d or fewer", len(u.Passwords), maxPasswords)
	for _, p := range u.Passwords {
		j.check("passwords", p != "" && len(p) <= MaxPassword, "one is %d bytes long: want 1 to %d", len(p), MaxPassword)
		j.check("passwords", !strings.ContainsFunc(string(p), unicode.IsControl), "one holds a control character: HTTP cannot carry it")
		if digits, hashed := strings.CutPrefix(string(p), HashPrefix); hashed {
			sum, err := hex.DecodeString(digits)
			j.check("passwords", err == nil && len(sum) == sha256.Size, "want 64 hex digits after %q, as `sha256sum | cut -c1-64` prints them", HashPrefix)
		}
		j.userHash(p)
	}
	j.check("access", slices.Contains(accessLevels, u.Access),
		"want %q, %q or %q, found %q", AccessRead, AccessWrite, AccessAdmin, clip(u.Access))
	j.check("keys", len(u.Keys) <= maxPatterns, "%d patterns: want %d or fewer", len(u.Keys), maxPatterns)
	j.check("channels", len(u.Channels) <= maxPatterns, "%d patterns: want %d or fewer", len(u.Channels), maxPatterns)
	if u.Stored {
		j.check("stored", u.Name != DefaultUser, "the user default belongs to the file: leave this key out")
		for _, pattern := range slices.Concat(u.Keys, u.Channels) {
			j.check("stored", !strings.ContainsAny(pattern, acl.RuleSeparators), "the pattern %q has white space, which an ACL rule cannot: write ? in its place", clip(pattern))
		}
	}
	for _, name := range u.Deny {
		j.check("deny", command.Known(name), `%q is not a command: want a name such as "flushall" or "config|set"`, clip(name))
	}
}

func (u User) denies(name string) bool {
	container, _, _ := strings.Cut(name, "|")
	return slices.ContainsFunc(u.Deny, func(own string) bool { return strings.EqualFold(own, name) || strings.EqualFold(own, container) })
}

// needsNoLogin recognizes the commands that cannot be denied.
func needsNoLogin(name string) bool {
	cmd := command.Lookup([]byte(name))
	return cmd != nil && cmd.Flags.Has(kv.FlagNoAuth)
}

// isKeyRule and isChannelRule recognize the syntax of ACL SETUSER, which a file takes literally.
func isKeyRule(pattern string) bool {
	head, _, found := strings.Cut(strings.ToUpper(pattern), "~")
	return found && slices.Contains([]string{"", "%R", "%W", "%RW"}, head) || pattern == "allkeys"
}

func isChannelRule(pattern string) bool {
	return strings.HasPrefix(pattern, "&") || pattern == "allchannels"
}
