package users

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"shardkv/ctrler/placement"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/node/access/acl"
	"shardkv/node/redis/command"
)

const (
	// userPrefix precedes the name in the key of a user's record. The record is acl.Account.Birth,
	// a space and acl.Account.Rules.
	userPrefix = "u"

	maxName  = 256      // bytes
	maxRules = 64 << 10 // bytes of one user's
	maxGiven = 2048     // rules in one command

	editTimeout = 5 * time.Second
)

func decodeAccount(name, record string) (acl.Account, error) {
	birth, rules, _ := strings.Cut(record, " ")
	a, err := acl.ParseAccount(name, rules)
	a.Birth, _ = strconv.ParseUint(birth, 36, 64)
	return a, err
}

func encodeAccount(a acl.Account) string { return strconv.FormatUint(a.Birth, 36) + " " + a.Rules() }

// Editor is the client that changes users.
type Editor struct {
	User      *acl.User
	Anonymous bool // it has given no password
}

// refusal is an error that is worded for a Redis client.
type refusal string

func (r refusal) Error() string { return string(r) }

func refuse(format string, args ...any) error { return refusal(fmt.Sprintf(format, args...)) }

func checkName(name string) error {
	switch {
	case strings.ContainsFunc(name, func(r rune) bool { return r == ' ' || unicode.IsControl(r) }):
		return refuse("ERR Usernames can't contain spaces or null characters")
	case name == "" || len(name) > maxName:
		return refuse("ERR a user's name must have 1 to %d bytes", maxName)
	}
	return nil
}

// Set is ACL SETUSER. The text of an error is a whole error reply.
func (s *Service) Set(ctx context.Context, by Editor, name string, rules []string) error {
	if err := checkName(name); err != nil {
		return err
	}
	if len(rules) > maxGiven {
		return refuse("ERR too many rules in one command (at most %d)", maxGiven)
	}
	birth := rand.Uint64()
	return s.edit(ctx, by, []string{name}, func(users settings.Users) ([]settings.Swap, error) {
		swap := settings.Swap{Key: userPrefix + name, Old: users.Records[userPrefix+name]}
		a, _ := decodeAccount(name, swap.Old) // one that cannot be read begins anew
		if swap.Old == "" {
			a.Birth = birth
		}
		hadEmpty := slices.ContainsFunc(a.Passwords, acl.Hash.OfNothing)
		for _, rule := range rules {
			if err := a.Apply(rule, command.ValidRule); err != nil {
				return nil, refuse("ERR Error in ACL SETUSER modifier '%.*s': %v", kv.MaxQuoted, rule, err)
			}
		}
		if !hadEmpty && slices.ContainsFunc(a.Passwords, acl.Hash.OfNothing) {
			return nil, refuse("ERR the password is empty, or the hash of an empty one, which would let anybody in: give a password, or write nopass")
		}
		swap.New = encodeAccount(a)
		if len(swap.New) > maxRules {
			return nil, refuse("ERR the rules of a user may have at most %d KiB", maxRules>>10)
		}
		if swap.New == swap.Old {
			return nil, nil
		}
		return []settings.Swap{swap}, nil
	})
}

// Delete is ACL DELUSER, and counts the users that existed. Errors as with Set.
func (s *Service) Delete(ctx context.Context, by Editor, names []string) (deleted int, err error) {
	if slices.Contains(names, acl.DefaultName) {
		return 0, refuse("ERR The 'default' user cannot be removed")
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	err = s.edit(ctx, by, names, func(users settings.Users) (swaps []settings.Swap, _ error) {
		var present []string
		for _, name := range names {
			if old, exists := users.Records[userPrefix+name]; exists {
				present = append(present, name)
				swaps = append(swaps, settings.Swap{Key: userPrefix + name, Old: old})
			}
		}
		deleted = len(present)
		if deleted > 0 {
			swaps = append(swaps, recordDeletions(users, present))
		}
		return swaps, nil
	})
	return deleted, err
}

// edit changes some users, and returns once the nodes that answer have the result.
func (s *Service) edit(ctx context.Context, by Editor, names []string, plan planner) error {
	if !by.User.Unlimited() {
		return refuse("NOPERM User %s may not change users: that needs an admin without limits on keys, channels or commands (~* &* +@all)", by.User.Name)
	}
	if len(s.pending(s.Users())) > 0 && s.storesInitialUsers() { // Just after an upgrade, the other nodes' records still name them.
		s.tell(ctx, 0)
		_ = s.Refresh(ctx) // or the edit is refused below
	}
	// Many edits at once queue here, for as long as the ctrler answers.
	if err := s.editing.Acquire(ctx, 1); err != nil {
		return err
	}
	err := errNoCtrler
	if !s.editFailed || s.config.Ctrler.Answers() {
		err = s.exchange(ctx, editTimeout, always, func(users settings.Users) ([]settings.Swap, error) {
			if err := s.checkFiles(users, by, names); err != nil {
				return nil, err
			}
			swaps, err := plan(users)
			return markChanges(users, swaps), err
		})
	}
	s.editFailed = err != nil
	s.editing.Release(1)
	if err != nil {
		return reworded(err)
	}
	s.tell(ctx, s.Users().ID)
	return nil
}

// tell has the other nodes refresh their users, unless those have this ID.
func (s *Service) tell(ctx context.Context, id uint64) {
	ctx, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	changedCall.AskAll(ctx, s.config.Network, s.config.Peers(), id)
}

var errNoCtrler = errors.New("it has no leader")

func reworded(err error) error {
	if _, worded := errors.AsType[refusal](err); worded {
		return err
	}
	if refused, ok := errors.AsType[*placement.Refusal](err); ok {
		return refuse("ERR %s", refused.Text)
	}
	return refuse("TIMEOUT the ctrler did not confirm the change, which may still take effect: see shardkv status, and send it again")
}
