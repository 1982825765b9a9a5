package users

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"shardkv/internal/backup"
	"shardkv/internal/settings"
	"shardkv/internal/version"
	"shardkv/node/internal/acl"
)

// restoredPrefix precedes a cluster's id in the key of the record that says that its users were restored here.
const restoredPrefix = "r"

// Export returns the stored users by name.
func (s *Service) Export(ctx context.Context) (saved []backup.User) {
	_ = s.Ready(ctx) // or the last known users are saved
	records := s.Users().Records
	for _, key := range slices.Sorted(maps.Keys(records)) {
		if name, isUser := strings.CutPrefix(key, userPrefix); isUser {
			_, rules, _ := strings.Cut(records[key], " ")
			saved = append(saved, backup.User{Name: []byte(name), Rules: []byte(rules)})
		}
	}
	return saved
}

// Restore adds the saved users that are missing, in one edit, and warns of those that it leaves out.
// It adds none to the cluster that was saved, or that has had its users restored before. There a
// missing user has been deleted on purpose.
func (s *Service) Restore(ctx context.Context, by *acl.User, saved backup.Settings, sameCluster bool) (warnings []string, err error) {
	if len(saved.Users) == 0 {
		return nil, nil
	}
	editor := Editor{User: by, Anonymous: !s.config.Table.Protected()}
	err = s.edit(ctx, editor, nil, func(users settings.Users) (swaps []settings.Swap, _ error) {
		warnings = nil
		_, repeated := users.Records[restoredPrefix+saved.Cluster]
		inFiles := []string{acl.DefaultName}
		for _, f := range s.files(users) {
			inFiles = append(inFiles, f.names...)
		}
		for _, u := range saved.Users {
			name := string(u.Name)
			_, present, exists := strings.Cut(users.Records[userPrefix+name], " ")
			a, err := acl.ParseAccount(name, string(u.Rules))
			var why string
			switch {
			case exists && present == string(u.Rules):
			case exists:
				why = "it exists with other rules or passwords"
			case sameCluster:
				why = "it has been deleted from this cluster; ACL SETUSER adds it again"
			case slices.Contains(inFiles, name):
				why = "a node's file has that name"
			case repeated:
				why = "the users were restored before, so it may have been deleted since; ACL SETUSER adds it"
			case err != nil || checkName(name) != nil || len(u.Rules) > maxRules:
				why = "this release does not accept its name or rules"
			default:
				a.Birth = rand.Uint64()
				swaps = append(swaps, settings.Swap{Key: userPrefix + name, New: encodeAccount(a)})
			}
			if why != "" {
				warnings = append(warnings, fmt.Sprintf("the user %.100q is not restored: %s", name, why))
			}
		}
		if len(swaps) > 0 && s.config.Version() >= version.RestoredUsers {
			swaps = append(swaps, settings.Swap{Key: restoredPrefix + saved.Cluster, New: "1"})
		}
		return swaps, nil
	})
	return warnings, err
}
