package users

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/backup"
	"shardkv/internal/settings"
	"shardkv/node/access/acl"
)

func TestDeletedUserIsNotRestored(t *testing.T) {
	admin, err := acl.ParseAccount("admin", "on nopass ~* &* +@all")
	if err != nil {
		t.Fatal(err)
	}
	by := Editor{User: &admin.User}
	s := newService(t)
	if err := s.Set(t.Context(), by, "app", []string{"on", "nopass"}); err != nil {
		t.Fatal(err)
	}
	saved := backup.Settings{Cluster: "other", Users: s.Export(t.Context())}
	if deleted, err := s.Delete(t.Context(), by, []string{"app"}); deleted != 1 || s.Users().Records["d"] != "oXLO3K5HR0s" {
		t.Errorf("deleted %d users (%v), and has the records %q", deleted, err, s.Users().Records)
	}
	if added, warnings, err := s.Restore(t.Context(), by.User, saved, false); len(added) > 0 || len(warnings) != 1 {
		t.Errorf("added %q, with the warnings %q (%v)", added, warnings, err)
	}
}

func TestOnlyTheLastDeletionsAreRecorded(t *testing.T) {
	var names []string
	for i := range maxDeleted + 2 {
		names = append(names, fmt.Sprint("user", i))
	}
	hashes := strings.Fields(recordDeletions(settings.Users{}, append(names, "user5")).New)
	if len(hashes) != maxDeleted || hashes[0] != nameHash("user2") || slices.Index(hashes, nameHash("user5")) != maxDeleted-1 {
		t.Errorf("the record has %d names, from %s on", len(hashes), hashes[0])
	}
}
