// Package acl authenticates users and decides what they may do. It knows neither
// connections nor configuration files, and keeps only the hashes of passwords.
package acl

import (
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
	Name     string
	Access   Level         // the most that the other fields can allow
	Keys     []KeyPattern  // the same in every database; nil = all keys, empty = none
	Commands []CommandRule // the last that matches decides; without one a command is allowed
	Channels []string      // glob patterns; nil = all channels, empty = none

	// Stored says that ACL SETUSER made the user. Its Access is Admin, so that its rules alone decide.
	Stored bool
}

// CommandRule allows or denies a category, a command, or a command with one first argument.
type CommandRule struct {
	Allow    bool
	Category Category
	Name     string // in lower case; "" with a Category
	First    string // in lower case; the subcommand or first argument, or "" for any
}

// Denying returns the rules that deny names such as "flushall" and "config|set".
func Denying(names ...string) (rules []CommandRule) {
	for _, name := range names {
		command, first, _ := strings.Cut(strings.ToLower(name), "|")
		rules = append(rules, CommandRule{Name: command, First: first})
	}
	return rules
}

// MayRun reports whether the user's rules allow a command with a first argument, which may be nil.
func (u *User) MayRun(name string, first []byte, categories Category) bool {
	return u.MayRunDespite(0, name, first, categories)
}

// MayRunDespite is MayRun without the rules that deny one of the ignored categories.
func (u *User) MayRunDespite(ignored Category, name string, first []byte, categories Category) bool {
	for _, r := range slices.Backward(u.Commands) {
		if !r.Allow && r.Category != AllCategories && r.Category&ignored != 0 {
			continue
		}
		if r.Category&categories != 0 || r.Name == name && (r.First == "" || strings.EqualFold(r.First, string(first))) {
			return r.Allow
		}
	}
	return true
}

// AtSentinelPort returns the user's rights on the Sentinel port. Clients recognize a sentinel by INFO
// and ROLE. Any pattern is safe there, since the port has only events that are open to all.
func (u *User) AtSentinelPort() *User {
	wider := *u
	wider.Channels = nil
	wider.Commands = slices.Concat(u.Commands, []CommandRule{{Allow: true, Name: "info"}, {Allow: true, Name: "role"}})
	return &wider
}

// Unlimited reports whether the user is an admin without limits on keys, channels or commands.
func (u *User) Unlimited() bool {
	denies := slices.ContainsFunc(u.Commands, func(r CommandRule) bool { return !r.Allow })
	return u.Access == Admin && u.AllKeys() && u.AllChannels() && !denies
}

// HTTPAccess returns the user's level on the HTTP port, of which ACL rules say nothing.
func (u *User) HTTPAccess() Level {
	if u.Stored {
		return min(u.Access, Read)
	}
	return u.Access
}

func matchesAny(patterns []string, name []byte) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return glob.Match([]byte(pattern), name, false) })
}

// Check returns nil if the user's access and keys allow a command on data, and else a *Denial.
// It leaves out MayRun, since the node makes some commands itself, such as the reads of a SORT.
func (u *User) Check(c kv.Command) error {
	if u.Access < Write && (u.Access < Read || c.IsWrite()) {
		return u.Deny(c.Name())
	}
	if u.AllKeys() {
		return nil
	}
	keys := c.Keys()
	if len(keys) == 0 && c.Op.Spec().Subcommands != nil { // HELP
		return nil
	}
	if len(keys) == 0 { // it could touch any key
		return u.Deny(c.Name())
	}
	first, others := keyUses(c)
	if err := u.CheckKeys(first, keys[0]); err != nil {
		return err
	}
	return u.CheckKeys(others, keys[1:]...)
}
