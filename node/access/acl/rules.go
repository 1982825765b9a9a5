package acl

import (
	"encoding/hex"
	"errors"
	"slices"
	"strings"
)

// The errors of a rule, as Redis 7.2 words them.
//
//lint:file-ignore ST1005 Clients see these texts.
var (
	// ErrUnknownName is for a command or category that does not exist.
	ErrUnknownName = errors.New("Unknown command or category name in ACL")

	errSyntax     = errors.New("Syntax error")
	errNoPassword = errors.New("The password you are trying to remove from the user does not exist")
	errHash       = errors.New("The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters")
	errSubcommand = errors.New("Allowing first-arg of a subcommand is not supported")
	errSelector   = errors.New("Selectors are not supported: make a user for each set of rules")
	errAfterKeys  = errors.New("Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. " +
		"Try 'resetkeys' to start with an empty list of patterns")
	errAfterChannels = errors.New("Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. " +
		"Try 'resetchannels' to start with an empty list of channels")
)

// RuleSeparators are the characters that no pattern or name in a rule may have.
const RuleSeparators = " \t\n\v\f\r\x00"

var denyAll = CommandRule{Category: AllCategories}

// NewAccount returns a stored user that may do nothing yet.
func NewAccount(name string) Account {
	return Account{Off: true, User: User{
		Name: name, Access: Admin, Stored: true, Keys: []KeyPattern{}, Commands: []CommandRule{denyAll}, Channels: []string{},
	}}
}

// ParseAccount returns the stored user that Account.Rules describes. It checks no names of commands,
// which a later release may have added.
func ParseAccount(name, rules string) (Account, error) {
	a := NewAccount(name)
	for rule := range strings.SplitSeq(rules, " ") {
		if err := a.Apply(rule, func(CommandRule) bool { return true }); err != nil {
			return NewAccount(name), err
		}
	}
	return a, nil
}

// Apply applies one rule of ACL SETUSER to an account that is not shared. valid says whether the
// command of a rule exists.
func (a *Account) Apply(rule string, valid func(CommandRule) bool) error {
	if rule == "" || a.applyWord(strings.ToLower(rule)) {
		return nil
	}
	switch kind, rest := rule[0], rule[1:]; {
	case kind == '>' || kind == '<':
		return a.changePassword(Sum(rest), kind == '>')
	case kind == '#' || kind == '!':
		sum, err := hex.DecodeString(rest)
		if err != nil || len(sum) != len(Hash{}) || rest != strings.ToLower(rest) {
			return errHash
		}
		return a.changePassword(Hash(sum), kind == '#')
	case kind == '(':
		return errSelector
	case strings.ContainsAny(rule, RuleSeparators):
		return errSyntax
	case kind == '~' || kind == '%':
		return a.addKeys(rule)
	case kind == '&':
		return a.addChannels(rest)
	case kind == '+' || kind == '-':
		return a.addCommands(kind == '+', strings.ToLower(rest), valid)
	}
	return errSyntax
}

// applyWord applies a rule without an argument, and returns false for any other.
func (a *Account) applyWord(word string) bool {
	switch word {
	case "on", "off":
		a.Off = word == "off"
	case "nopass", "resetpass":
		a.NoPass = word == "nopass"
		a.Passwords = nil
	case "sanitize-payload", "skip-sanitize-payload":
		a.SkipSanitize = word == "skip-sanitize-payload"
	case "allkeys", "~*":
		a.Keys = nil
	case "resetkeys":
		a.Keys = []KeyPattern{}
	case "allchannels", "&*":
		a.Channels = nil
	case "resetchannels":
		a.Channels = []string{}
	case "allcommands", "+@all":
		a.Commands = nil
	case "nocommands", "-@all":
		a.Commands = []CommandRule{denyAll}
	case "reset":
		birth := a.Birth
		*a = NewAccount(a.Name)
		a.Birth = birth
	case "clearselectors":
	default:
		return false
	}
	return true
}

func (a *Account) changePassword(sum Hash, add bool) error {
	switch i := slices.Index(a.Passwords, sum); {
	case add && i < 0:
		a.Passwords = append(a.Passwords, sum)
		a.NoPass = false
	case !add && i < 0:
		return errNoPassword
	case !add:
		a.Passwords = slices.Delete(a.Passwords, i, i+1)
	}
	return nil
}

func (a *Account) addKeys(rule string) error {
	if a.Keys == nil {
		return errAfterKeys
	}
	letters, glob, _ := strings.Cut(rule, "~")
	p := KeyPattern{Glob: glob, Uses: Both}
	if letters != "" {
		p.Uses = 0
		letters = strings.ToUpper(letters[1:])
		if letters == "" || strings.Trim(letters, "RW") != "" {
			return errSyntax
		}
	}
	if strings.Contains(letters, "R") {
		p.Uses |= Reads
	}
	if strings.Contains(letters, "W") {
		p.Uses |= Writes
	}
	if i := slices.IndexFunc(a.Keys, func(own KeyPattern) bool { return own.Glob == glob }); i >= 0 {
		a.Keys[i].Uses |= p.Uses
	} else {
		a.Keys = append(a.Keys, p)
	}
	if a.AllKeys() { // "~*" must stand alone in Rules
		a.Keys = nil
	}
	return nil
}

func (a *Account) addChannels(pattern string) error {
	if a.Channels == nil {
		return errAfterChannels
	}
	if !slices.Contains(a.Channels, pattern) {
		a.Channels = append(a.Channels, pattern)
	}
	return nil
}

func (a *Account) addCommands(allow bool, name string, valid func(CommandRule) bool) error {
	r := CommandRule{Allow: allow}
	if category, ok := strings.CutPrefix(name, "@"); ok {
		r.Category = CategoryOf(category)
	} else {
		r.Name, r.First, _ = strings.Cut(name, "|")
	}
	switch {
	case strings.Contains(r.First, "|"):
		return errSubcommand
	case r.Category == 0 && (r.Name == "" || !valid(r)):
		return ErrUnknownName
	case strings.HasSuffix(name, "|"):
		return errSyntax
	}
	a.Commands = slices.DeleteFunc(a.Commands, func(old CommandRule) bool { // the new rule overrides these
		return old.Category == r.Category && old.Name == r.Name && (r.First == "" || old.First == r.First)
	})
	a.Commands = append(a.Commands, r)
	return nil
}
