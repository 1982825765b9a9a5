package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"shardkv/internal/backup"
	"shardkv/internal/standby"
	"shardkv/internal/version"
)

const maxRegistration = 4 << 10 // bytes

// CheckUsers refuses the switchover of a primary whose standby has other users in its files.
func CheckUsers(ctx context.Context, o Options) error {
	return o.withSite(ctx, func(s *site) error {
		if s.UsersDiffer != "" && s.Shards.Role() == standby.Primary {
			return errors.New(s.UsersDiffer + "; --force demotes all the same")
		}
		return nil
	})
}

// userFollower gives a standby the stored users of the newest point, even while its keys are behind.
type userFollower struct {
	number    int64  // of the point whose users the standby has
	fileUsers string // the primary's fingerprint at that point
	denied    bool   // that point lacks the users
}

func (u *userFollower) follow(ctx context.Context, s *site, h head) error {
	if s.Version < version.SeededUsers || s.checkFits(h) != nil {
		return nil
	}
	saved, err := s.settingsSince(ctx, h.newest, u.number)
	if isDamage(err) { // The applying reports it, if it matters. The next full point has the users.
		return nil
	}
	if err == nil && saved != nil {
		err = s.replaceUsers(ctx, saved)
		u.fileUsers = saved.FileUsers
		u.denied = saved.UsersDenied
	}
	if err != nil {
		return fmt.Errorf("the primary's users are not applied: %w", err)
	}
	u.number = h.newest.Number
	if u.denied {
		return errors.New("the points lack the stored users, so only their keys are applied: give the primary's `backup follow` a login that may run ACL LIST")
	}
	return s.tellFileUsers(ctx, u.fileUsers)
}

// settingsSince returns the settings at a point. It may return nil if no point after some number has changed them.
func (s *site) settingsSince(ctx context.Context, m manifest, number int64) (_ *backup.Settings, err error) {
	if m.Settings == nil && (number == 0 || m.Number-number > smallRequests) {
		chain, err := readChain(ctx, s.Storage, m.point())
		return (&merged{chain: chain}).settings(), err
	}
	for m.Settings == nil && m.Number > number+1 && err == nil {
		m, err = readPoint(ctx, s.Storage, m.Previous)
	}
	if m.Number == number {
		return nil, err
	}
	return m.Settings, err
}

func (s *site) replaceUsers(ctx context.Context, saved *backup.Settings) error {
	if saved.UsersDenied || saved.Unconfirmed { // They may be incomplete.
		return nil
	}
	var answer backup.SettingsAnswer
	err := s.Post(ctx, backup.PathSettings, backup.SettingsRequest{Settings: backup.Settings{Users: saved.Users}, UsersOnly: true}, &answer)
	for _, line := range answer.Warnings {
		s.Warn(line)
	}
	return err
}

// relayFileUsers tells a primary of the users in the files of its standbys.
func (s *site) relayFileUsers(ctx context.Context) error {
	var fingerprints []string
	if s.Shards.Registered() {
		_, others, err := s.listRegistrations(ctx)
		for _, name := range others {
			var r registration
			data, unread := s.Storage.get(ctx, standbysDir+name, maxRegistration)
			err = cmp.Or(err, unread, json.Unmarshal(data, &r))
			fingerprints = append(fingerprints, r.FileUsers)
		}
		if err != nil {
			return err
		}
	}
	return s.tellFileUsers(ctx, strings.Join(fingerprints, " "))
}

// tellFileUsers sends the other site's fingerprints, unless the cluster has them.
func (s *site) tellFileUsers(ctx context.Context, fingerprints string) error {
	if fingerprints == s.OtherFileUsers {
		return nil
	}
	return s.Post(ctx, backup.PathRelease, backup.Cut{OtherFileUsers: &fingerprints}, new(struct{}))
}
