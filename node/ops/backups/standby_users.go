package backups

import (
	"context"
	"fmt"

	"shardkv/internal/backup"
	"shardkv/internal/standby"
	"shardkv/internal/version"
	"shardkv/node/access/acl"
	"shardkv/node/api"
)

// otherSite is what `backup follow` has last told of the other site.
type otherSite struct {
	Told      int64  `json:"told"`       // ms
	FileUsers string `json:"file_users"` // fingerprints, separated by spaces
}

// fileUsers returns the fingerprint of the users in the nodes' files. Below cluster version 9 it returns "",
// since users with `stored` still count among those.
func (s *Service) fileUsers() string {
	if s.cfg.Net.Version() < version.SeededUsers {
		return ""
	}
	return s.cfg.Users.Fingerprint(s.cfg.Cluster())
}

// usersDiffer returns a warning if another site's files have other users, rights or passwords, or else "".
func (s *Service) usersDiffer() string {
	known := s.known()
	if known.Points.Overdue == 0 || s.fileUsers() == "" {
		return ""
	}
	cluster := s.cfg.Users.Differing(known.Other.FileUsers)
	if cluster == "" {
		return ""
	}
	return fmt.Sprintf("the files of the other site, cluster %.40q, have other users, rights or passwords, so a switchover may lock clients out: "+
		"make the files the same and send SIGHUP, or if that cluster is gone, run `shardkv standby forget` at the primary", cluster)
}

// replaceUsers gives a standby the stored users of a point.
func (s *Service) replaceUsers(ctx context.Context, by *acl.User, saved []backup.User) (answer backup.SettingsAnswer, err error) {
	states, err := s.readRoles(ctx, s.allShards())
	switch {
	case err != nil:
		return answer, err
	case states.Role() != standby.Standby:
		return answer, api.Refused("only a standby takes the users of a point")
	case len(saved) == 0 && len(s.cfg.Users.Export(ctx)) == 0: // This needs no right to change users.
		return answer, nil
	}
	answer.Warnings, err = s.cfg.Users.Replace(ctx, by, saved)
	if err != nil {
		return answer, api.Unavailable("%v", err)
	}
	return answer, nil
}

// UsersMayBeOld says whether the cluster is a standby that may not have heard of the deletion of a stored user.
func (s *Service) UsersMayBeOld() bool {
	status := s.heardStatus()
	return status != nil && status.Problem != ""
}
