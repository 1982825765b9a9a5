package users

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"shardkv/internal/settings"
	"shardkv/internal/version"
	"shardkv/node/access/acl"
	"shardkv/node/redis/command"
)

// An initial user is one that the nodes' files mark as stored. The first node that can do so stores it
// together with a record of its origin. That record is never deleted, and makes every node ignore
// the file's version of the user, so neither an old password nor a deleted user comes back.
const (
	// originPrefix precedes the name in the key of that record. The record is one of the states below,
	// a space and the digest of the file's user.
	originPrefix = "o"

	unchanged = "unchanged"
	changed   = "changed" // or deleted
)

func (s *Service) storesInitialUsers() bool { return s.config.Version() >= version.SeededUsers }

// initialUsers returns those of this node's file.
func (s *Service) initialUsers() []acl.Account {
	return slices.DeleteFunc(slices.Clone(s.config.Table.File()), func(a acl.Account) bool { return !a.Initial })
}

// pending returns the initial users of this node's file that have not been stored yet.
func (s *Service) pending(users settings.Users) []acl.Account {
	return slices.DeleteFunc(s.initialUsers(), func(a acl.Account) bool { return hasOrigin(users, a.Name) })
}

func hasOrigin(users settings.Users, name string) bool { return users.Records[originPrefix+name] != "" }

func isUnchanged(users settings.Users, name string) bool {
	return strings.HasPrefix(users.Records[originPrefix+name], unchanged)
}

// namesWithOrigin returns the initial users that have been stored, from any node's file.
func namesWithOrigin(users settings.Users) (names []string) {
	for key := range users.Records {
		if name, isOrigin := strings.CutPrefix(key, originPrefix); isOrigin {
			names = append(names, name)
		}
	}
	return names
}

// initialSwaps stores the pending users. It waits while some file has one as an ordinary user,
// which would hide the stored one. A user that is stored already is kept.
func (s *Service) initialSwaps(users settings.Users) (swaps []settings.Swap) {
	pending := s.pending(users)
	if len(pending) == 0 || !s.storesInitialUsers() || s.left.Load() {
		return nil
	}
	files := slices.Collect(maps.Values(s.files(users)))
	for _, a := range pending {
		if slices.ContainsFunc(files, func(f fileRecord) bool { return slices.Contains(f.names, a.Name) }) {
			continue
		}
		state := changed
		if users.Records[userPrefix+a.Name] == "" {
			state = unchanged
			swaps = append(swaps, settings.Swap{Key: userPrefix + a.Name, New: encodeAccount(command.AsStored(a))})
		}
		swaps = append(swaps, settings.Swap{Key: originPrefix + a.Name, New: state + " " + digestOf(a)})
	}
	return swaps
}

// markChanges adds to an edit the origins of the initial users that it changes. That also
// makes the ctrler refuse a late edit of initialSwaps, which would undo a deletion.
func markChanges(users settings.Users, swaps []settings.Swap) []settings.Swap {
	for _, swap := range swaps {
		if name, isUser := strings.CutPrefix(swap.Key, userPrefix); isUser && isUnchanged(users, name) {
			old := users.Records[originPrefix+name]
			swaps = append(swaps, settings.Swap{Key: originPrefix + name, Old: old, New: changed + strings.TrimPrefix(old, unchanged)})
		}
	}
	return swaps
}

// FileWarnings names the initial users whose table in this node's file was edited in vain.
func (s *Service) FileWarnings() (lines []string) {
	users := s.Users()
	for _, a := range s.initialUsers() {
		_, first, isStored := strings.Cut(users.Records[originPrefix+a.Name], " ")
		if !isStored || first == digestOf(a) {
			continue
		}
		if present, _ := decodeAccount(a.Name, users.Records[userPrefix+a.Name]); digestOf(present) != digestOf(command.AsStored(a)) {
			lines = append(lines, fmt.Sprintf("the user %s is stored, so its changed table in the file of %s has no effect: "+
				"make the change with ACL SETUSER, and delete that table or undo the edit", a.Name, s.config.Name))
		}
	}
	return lines
}
