package acl

import (
	"encoding/hex"
	"slices"
	"strings"
)

// Description is an account in the rules of ACL SETUSER. It has no hash of a file's user.
type Description struct {
	Flags, Hashes            []string
	Keys, Channels, Commands string
}

// Describe returns what ACL GETUSER shows.
func (a *Account) Describe() Description {
	d := Description{Flags: []string{"on"}, Keys: a.keyRules(), Channels: "&*", Commands: a.commandRules()}
	if a.Off {
		d.Flags[0] = "off"
	}
	if a.NoPass {
		d.Flags = append(d.Flags, "nopass")
	}
	if a.SkipSanitize {
		d.Flags = append(d.Flags, "skip-sanitize-payload")
	} else {
		d.Flags = append(d.Flags, "sanitize-payload")
	}
	if a.Stored {
		for _, sum := range a.Passwords {
			d.Hashes = append(d.Hashes, hex.EncodeToString(sum[:]))
		}
	}
	if !a.AllChannels() {
		d.Channels = strings.Join(prefixed("&", a.Channels), " ")
	}
	return d
}

// Rules returns what ACL LIST shows behind the name.
func (a *Account) Rules() string {
	d := a.Describe()
	rules := slices.Concat(d.Flags, prefixed("#", d.Hashes), []string{d.Keys})
	if !a.AllChannels() {
		rules = append(rules, "resetchannels")
	}
	rules = append(rules, d.Channels, d.Commands)
	return strings.Join(slices.DeleteFunc(rules, func(rule string) bool { return rule == "" }), " ")
}

func prefixed(prefix string, words []string) []string {
	all := make([]string, len(words))
	for i, word := range words {
		all[i] = prefix + word
	}
	return all
}

func (u *User) keyRules() string {
	if u.AllKeys() {
		return "~*"
	}
	var rules []string
	for _, p := range u.Keys {
		rules = append(rules, [...]string{Reads: "%R~", Writes: "%W~", Both: "~"}[p.Uses]+p.Glob)
	}
	return strings.Join(rules, " ")
}

// levelRules come closest to each level of a file's user.
var levelRules = [...]string{None: "-@all", Read: "+@all -@admin -@write -publish -spublish", Write: "+@all -@admin", Admin: "+@all"}

func (u *User) commandRules() string {
	rules := []string{levelRules[u.Access]}
	for _, r := range u.Commands {
		sign := "-"
		if r.Allow {
			sign = "+"
		}
		switch {
		case r == denyAll:
			rules = []string{"-@all"}
		case r.Category != 0:
			rules = append(rules, sign+"@"+r.Category.Names()[0])
		case r.First != "":
			rules = append(rules, sign+r.Name+"|"+r.First)
		default:
			rules = append(rules, sign+r.Name)
		}
	}
	return strings.Join(rules, " ")
}
