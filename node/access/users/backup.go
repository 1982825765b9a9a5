package users

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"shardkv/internal/backup"
	"shardkv/internal/settings"
	"shardkv/node/access/acl"
)

const (
	// restoredPrefix precedes a cluster's id in the key of the record that says that its users were restored here.
	restoredPrefix = "r"

	// deletedKey names the record of the users that were deleted last. It has a hash of each name,
	// oldest first and separated by spaces, so that it grows by less than a deletion frees.
	deletedKey = "d"
	maxDeleted = 1000
)

func nameHash(name string) string {
	sum := sha256.Sum256([]byte(name))
	return base64.RawStdEncoding.EncodeToString(sum[:8])
}

// recordDeletions returns the swap that adds names to the record of deleted users.
func recordDeletions(users settings.Users, names []string) settings.Swap {
	old := users.Records[deletedKey]
	hashes := strings.Fields(old)
	for _, name := range names {
		hash := nameHash(name)
		hashes = slices.DeleteFunc(hashes, func(other string) bool { return other == hash })
		hashes = append(hashes[max(0, len(hashes)+1-maxDeleted):], hash)
	}
	return settings.Swap{Key: deletedKey, Old: old, New: strings.Join(hashes, " ")}
}

// Confirmed says whether the ctrler's leader has confirmed this node's copy since the node started.
func (s *Service) Confirmed() bool {
	return s.confirmed.Load() != nil
}

// Export returns the stored users by name.
func (s *Service) Export(ctx context.Context) []backup.User {
	_ = s.Ready(ctx) // or the last known users are saved
	return Saved(s.Users())
}

// Saved returns stored users as a backup has them.
func Saved(users settings.Users) (saved []backup.User) {
	records := users.Records
	for _, key := range slices.Sorted(maps.Keys(records)) {
		if name, isUser := strings.CutPrefix(key, userPrefix); isUser {
			_, rules, _ := strings.Cut(records[key], " ")
			saved = append(saved, backup.User{Name: []byte(name), Rules: []byte(rules)})
		}
		if name, isOrigin := strings.CutPrefix(key, originPrefix); isOrigin && records[userPrefix+name] == "" {
			saved = append(saved, backup.User{Name: []byte(name)})
		}
	}
	return saved
}

// Restore adds the saved users that are missing, in one edit, and warns of those that it leaves out.
// It adds none to the cluster that was saved, or that has had its users restored before. There a
// missing user has been deleted on purpose. Nor does it add one whose deletion is recorded.
// An initial user that is unchanged counts as missing.
func (s *Service) Restore(ctx context.Context, by *acl.User, saved backup.Settings, sameCluster bool) (added, warnings []string, err error) {
	if len(saved.Users) == 0 {
		return nil, nil, nil
	}
	editor := Editor{User: by, Anonymous: !s.config.Table.Protected()}
	err = s.edit(ctx, editor, nil, func(users settings.Users) (swaps []settings.Swap, _ error) {
		added = nil
		warnings = nil
		deleted := strings.Fields(users.Records[deletedKey])
		_, repeated := users.Records[restoredPrefix+saved.Cluster]
		inFiles := s.namesInFiles(users)
		for _, u := range saved.Users {
			name := string(u.Name)
			old := users.Records[userPrefix+name]
			_, present, exists := strings.Cut(old, " ")
			replaces := isUnchanged(users, name)
			a, err := acl.ParseAccount(name, string(u.Rules))
			var why string
			switch {
			case exists && present == string(u.Rules):
			case u.Deleted() && replaces:
				warnings = append(warnings, fmt.Sprintf("the user %.100q is deleted, as it was in the saved cluster", name))
				swaps = append(swaps, settings.Swap{Key: userPrefix + name, Old: old})
			case u.Deleted():
			case exists && !replaces:
				why = "it exists with other rules or passwords"
			case !exists && (sameCluster || hasOrigin(users, name) || !repeated && slices.Contains(deleted, nameHash(name))):
				why = "it has been deleted from this cluster; ACL SETUSER adds it again"
			case slices.Contains(inFiles, name):
				why = "a node's file has that name"
			case !exists && repeated:
				why = "the users were restored before, so it may have been deleted since; ACL SETUSER adds it"
			case err != nil || checkName(name) != nil || len(u.Rules) > maxRules:
				why = "this release does not accept its name or rules"
			default:
				added = append(added, name)
				a.Birth = rand.Uint64()
				swaps = append(swaps, settings.Swap{Key: userPrefix + name, Old: old, New: encodeAccount(a)})
			}
			if why != "" {
				warnings = append(warnings, fmt.Sprintf("the user %.100q is not restored: %s", name, why))
			}
		}
		if !sameCluster && !repeated {
			swaps = append(swaps, settings.Swap{Key: restoredPrefix + saved.Cluster, New: "1"})
		}
		return swaps, nil
	})
	return added, warnings, err
}

// Replace makes the saved users the only stored ones, in one edit, and warns of those that it leaves out.
// It keeps an initial user that is not among them, since that is a user of the other cluster's files.
func (s *Service) Replace(ctx context.Context, by *acl.User, saved []backup.User) (warnings []string, err error) {
	editor := Editor{User: by, Anonymous: !s.config.Table.Protected()}
	err = s.edit(ctx, editor, nil, func(users settings.Users) (swaps []settings.Swap, _ error) {
		warnings = nil
		inFiles := s.namesInFiles(users)
		others := maps.Clone(users.Records)
		for _, name := range namesWithOrigin(users) {
			delete(others, userPrefix+name)
		}
		for _, u := range saved {
			name := string(u.Name)
			old := users.Records[userPrefix+name]
			if u.Deleted() {
				if old != "" {
					others[userPrefix+name] = old
				}
				continue
			}
			a, err := acl.ParseAccount(name, string(u.Rules))
			if err != nil || checkName(name) != nil || len(u.Rules) > maxRules || slices.Contains(inFiles, name) {
				warnings = append(warnings, fmt.Sprintf("the user %.100q is not stored: a node's file has that name, or this release does not accept its rules", name))
				continue
			}
			delete(others, userPrefix+name)
			if _, rules, _ := strings.Cut(old, " "); old == "" || rules != string(u.Rules) {
				a.Birth = rand.Uint64()
				swaps = append(swaps, settings.Swap{Key: userPrefix + name, Old: old, New: encodeAccount(a)})
			}
		}
		for _, key := range slices.Sorted(maps.Keys(others)) {
			if strings.HasPrefix(key, userPrefix) {
				swaps = append(swaps, settings.Swap{Key: key, Old: others[key]})
			}
		}
		return swaps, nil
	})
	return warnings, err
}

func (s *Service) namesInFiles(users settings.Users) []string {
	names := []string{acl.DefaultName}
	for _, a := range s.pending(users) {
		names = append(names, a.Name)
	}
	for _, f := range s.files(users) {
		names = append(names, f.names...)
	}
	return names
}
