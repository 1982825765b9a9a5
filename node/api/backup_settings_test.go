package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"shardkv/internal/backup"
	"shardkv/node/access/acl"
)

type backupsWithUser struct{ Backups }

func (backupsWithUser) Cut(context.Context, backup.CutRequest) (backup.Cut, error) {
	return backup.Cut{Settings: &backup.Settings{Users: make([]backup.User, 1)}}, nil
}

func (backupsWithUser) RestoreSettings(context.Context, *acl.User, backup.SettingsRequest) (backup.SettingsAnswer, error) {
	return backup.SettingsAnswer{}, nil
}

func TestSettingsNeedTheRightsOfTheirCommands(t *testing.T) {
	mux := http.NewServeMux()
	handleBackups(mux, backupsWithUser{})
	for _, c := range []struct{ rule, path, want string }{
		{"-flushall", backup.PathCut, `"users"`},
		{"-acl|list", backup.PathCut, `"users_denied"`},
		{"", backup.PathSettings, `"warnings"`},
		{"-config|set", backup.PathSettings, "needs an admin without any"},
	} {
		accounts := acl.DefaultAccounts("hush")
		if err := accounts[0].Apply(c.rule, func(acl.CommandRule) bool { return true }); err != nil {
			t.Fatal(err)
		}
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, c.path, strings.NewReader("{}"))
		r.SetBasicAuth(acl.DefaultName, "hush")
		authenticated(Options{Users: acl.NewTable(accounts)}, mux).ServeHTTP(w, r)
		if got := w.Body.String(); !strings.Contains(got, c.want) || strings.Count(got, `"users`) > 1 {
			t.Errorf("%s with %q: %s", c.path, c.rule, got)
		}
	}
}
