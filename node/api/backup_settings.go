package api

import (
	"context"
	"fmt"
	"net/http"

	"shardkv/internal/backup"
	"shardkv/node/access/rights"
)

// cutRoute keeps the hashes of passwords from a user who cannot see them on the Redis port either.
func cutRoute(b Backups) http.HandlerFunc {
	return bulkRoute(func(ctx context.Context, req backup.CutRequest) (backup.Cut, error) {
		cut, err := b.Cut(ctx, req)
		if s := cut.Settings; s != nil && len(s.Users) > 0 && rights.Run(userOf(ctx), "ACL", "LIST") != nil {
			s.Users = nil
			s.UsersDenied = true
		}
		return cut, err
	})
}

// roleRoute is like cutRoute in that.
func roleRoute(b Backups) http.HandlerFunc {
	return bulkRoute(func(ctx context.Context, req backup.RoleRequest) (backup.Site, error) {
		site, err := b.Role(ctx, req)
		if rights.Run(userOf(ctx), "ACL", "LIST") != nil {
			site.FileUsers = ""
			site.OtherFileUsers = ""
		}
		return site, err
	})
}

func settingsRoute(s Backups) http.HandlerFunc {
	return bulkRoute(func(ctx context.Context, req backup.SettingsRequest) (backup.SettingsAnswer, error) {
		u := userOf(ctx)
		if !u.Unlimited() && !req.UsersOnly { // That is refused only if there are users to change.
			text := fmt.Sprintf("user %q has limits on channels or commands, and --settings needs an admin without any: use another user", u.Name)
			return backup.SettingsAnswer{}, &Error{http.StatusForbidden, text}
		}
		return s.RestoreSettings(ctx, u, req)
	})
}
