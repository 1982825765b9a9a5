package users

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/backup"
	"shardkv/node/access/acl"
)

var admin = Editor{User: &acl.User{Name: "admin", Access: acl.Admin}}

func TestEmptyPasswordLetsNobodyIn(t *testing.T) {
	s := newService(t)
	nothing := fmt.Sprintf("#%x", acl.Sum(""))
	for _, rule := range []string{">", ">\n", nothing} {
		if err := s.Set(t.Context(), admin, "app", []string{"on", rule}); !strings.Contains(fmt.Sprint(err), "password is empty") {
			t.Errorf("%q: %v", rule, err)
		}
	}
	saved := backup.Settings{Cluster: "old", Users: []backup.User{{Name: []byte("app"), Rules: []byte("on >sesame " + nothing)}}}
	if _, _, err := s.Restore(t.Context(), admin.User, saved, false); err != nil {
		t.Fatal(err)
	}
	if table := s.config.Table; table.Authenticate("app", "") != nil || table.Authenticate("app", "sesame") == nil {
		t.Error("want only the restored user's real password to log in")
	}
	if err := s.Set(t.Context(), admin, "app", []string{"nopass"}); err != nil || s.config.Table.Authenticate("app", "") == nil {
		t.Errorf("nopass does not take an empty password: %v", err)
	}
}
