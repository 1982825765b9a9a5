package users

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"shardkv/internal/settings"
	"shardkv/internal/version"
	"shardkv/node/access/acl"
)

// filePrefix precedes a node's name in the key of the record of its file. The ctrler keeps these,
// so that a node's file counts while the node is down. A file without users has no record.
const filePrefix = "f"

// fileRecord describes the users in a node's file. Its encoding is the node's id and these
// fields, separated by spaces.
type fileRecord struct {
	digest string // of the rights and the passwords
	names  []string
}

func (s *Service) ownFile() string {
	accounts := slices.SortedFunc(slices.Values(s.config.Table.File()), func(a, b acl.Account) int { return cmp.Compare(a.Name, b.Name) })
	accounts = slices.DeleteFunc(accounts, func(a acl.Account) bool { return a.Initial && s.storesInitialUsers() })
	if len(accounts) == 0 || s.left.Load() {
		return ""
	}
	record := s.config.ID + " " + digestOf(accounts...)
	for _, a := range accounts {
		record += " " + a.Name
	}
	return record
}

// digestOf covers the names, rights and passwords of some accounts.
func digestOf(accounts ...acl.Account) string {
	digest := sha256.New()
	for _, a := range accounts {
		facts := strings.Fields(a.Rules()) // whose order means nothing in a file
		for _, sum := range a.Passwords {
			facts = append(facts, string(sum[:]))
		}
		slices.Sort(facts)
		fmt.Fprintf(digest, "%q %q\n", a.Name, slices.Compact(facts))
	}
	return fmt.Sprintf("%x", digest.Sum(nil)[:8])
}

// fileSwaps brings the record of this node's file up to date. It also deletes those of removed
// nodes, which would count towards the limits of the users for ever.
func (s *Service) fileSwaps(users settings.Users) (swaps []settings.Swap) {
	own := filePrefix + s.config.Name
	if now := s.ownFile(); now != users.Records[own] && !s.config.Ctrler.Removed(s.config.ID) {
		swaps = append(swaps, settings.Swap{Key: own, Old: users.Records[own], New: now})
	}
	for key, record := range users.Records {
		if key == own || !strings.HasPrefix(key, filePrefix) {
			continue
		}
		if nodeID, _, _ := strings.Cut(record, " "); s.config.Ctrler.Removed(nodeID) {
			swaps = append(swaps, settings.Swap{Key: key, Old: record})
		}
	}
	return swaps
}

// ownSwaps returns all that this node's file asks of the ctrler.
func (s *Service) ownSwaps(users settings.Users) []settings.Swap {
	return append(s.fileSwaps(users), s.initialSwaps(users)...)
}

func (s *Service) recordFile(users settings.Users) ([]settings.Swap, error) {
	swaps := s.ownSwaps(users)
	if len(swaps) == 0 || !users.With(settings.UserEdit{Swaps: swaps}).Fits() { // A full ctrler must not make a node unready.
		return nil, nil
	}
	return swaps, nil
}

// Leave deletes the record of this node's file. The ctrler does not count a node that leaves by
// itself as removed, so no other node would.
func (s *Service) Leave(ctx context.Context) {
	s.left.Store(true)
	if err := s.Refresh(ctx); err != nil {
		s.config.Log.Warn("the ctrler still has the users of this node's file: run shardkv node remove "+s.config.Name, "reason", err)
	}
}

// files returns the records of the members' files by node name, with this node's as it is now.
func (s *Service) files(users settings.Users) map[string]fileRecord {
	files := map[string]fileRecord{}
	for key, record := range users.With(settings.UserEdit{Swaps: s.fileSwaps(users)}).Records {
		node, isFile := strings.CutPrefix(key, filePrefix)
		if !isFile {
			continue
		}
		if fields := strings.Split(record, " "); len(fields) > 2 {
			files[node] = fileRecord{fields[1], fields[2:]}
		}
	}
	return files
}

// checkFiles refuses an edit of some names that would get around the members' files.
func (s *Service) checkFiles(users settings.Users, by Editor, names []string) error {
	if slices.Contains(names, acl.DefaultName) {
		return refuse("ERR the user default belongs to the nodes' files: set client.password or add it to [[users]] there")
	}
	for _, a := range s.pending(users) {
		if slices.Contains(names, a.Name) {
			return refuse("ERR the user %s is still in the nodes' files: it is stored once the cluster is at version %d, and no file has it without stored = true", a.Name, version.SeededUsers)
		}
	}
	files := s.files(users)
	for _, node := range slices.Sorted(maps.Keys(files)) {
		if by.Anonymous {
			return refuse("NOPERM changing users needs a login, since the file of %s has users or a password: log in there", node)
		}
		for _, name := range files[node].names {
			if slices.Contains(names, name) {
				return refuse("ERR the user %s is in the file of %s: change it in the nodes' files, or choose another name", name, node)
			}
		}
	}
	return nil
}

// Warnings returns what status says of users. open names the members that ask for no password,
// and apply says how a node takes over changed users.
func (s *Service) Warnings(open []string, apply string) (lines []string) {
	users := s.Users()
	byDigest := map[string][]string{}
	var hidden []string
	for node, f := range s.files(users) {
		for _, name := range f.names {
			if users.Records[userPrefix+name] != "" {
				hidden = append(hidden, name)
			}
		}
		byDigest[f.digest] = append(byDigest[f.digest], node)
	}
	var sets []string
	for _, nodes := range byDigest {
		slices.Sort(nodes)
		sets = append(sets, strings.Join(nodes, ", "))
	}
	slices.Sort(sets)
	if len(open) > 0 {
		sets = append(sets, "none at "+strings.Join(open, ", "))
	}
	if len(sets) > 1 {
		lines = append(lines, fmt.Sprintf("the nodes' files have different users, rights or passwords (%s): make them the same, and %s", strings.Join(sets, " | "), apply))
	}
	if slices.Sort(hidden); len(hidden) > 0 {
		lines = append(lines, fmt.Sprintf("users in the files hide stored users of the same name, who would return with their old passwords (%s): "+
			"take them out of the files, run ACL DELUSER, and put them back", strings.Join(slices.Compact(hidden), ", ")))
	}
	anyStored := slices.ContainsFunc(slices.Collect(maps.Keys(users.Records)), func(key string) bool { return strings.HasPrefix(key, userPrefix) })
	if anyStored && len(open) > 0 {
		lines = append(lines, "there are stored users, but anyone may log in as the user default: set client.password in every node's file, and send SIGHUP")
	}
	return lines
}
