package users

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"

	"shardkv/internal/backup"
	"shardkv/internal/settings"
	"shardkv/internal/tooling/calltest"
	"shardkv/node/access/acl"
)

// acceptingCtrler applies every edit.
type acceptingCtrler struct{ Ctrler }

func (acceptingCtrler) Removed(string) bool { return false }

func (acceptingCtrler) Answers() bool { return true }

func (acceptingCtrler) EditUsers(_ context.Context, known settings.Users, e settings.UserEdit) (settings.Users, bool, error) {
	return known.With(e), true, nil
}

func newService(t *testing.T) *Service {
	return New(Config{
		Path:    filepath.Join(t.TempDir(), "users"),
		Table:   acl.NewTable(nil),
		Changed: func() {},
		Ctrler:  acceptingCtrler{},
		Network: new(calltest.Network).Port("a"),
		Peers:   func() []string { return nil },
		Log:     slog.New(slog.DiscardHandler),
	})
}

func TestVersion7RecordOfARestoreIsUnchanged(t *testing.T) {
	admin, err := acl.ParseAccount("admin", "on nopass ~* &* +@all")
	if err != nil {
		t.Fatal(err)
	}
	saved := backup.Settings{Cluster: "1234", Users: []backup.User{{Name: []byte("app"), Rules: []byte("on nopass")}}}
	s := newService(t)
	_, warnings, err := s.Restore(t.Context(), &admin.User, saved, false)
	if err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	if records := s.Users().Records; records["r1234"] != "1" {
		t.Errorf("the records are %q", records)
	}
}
