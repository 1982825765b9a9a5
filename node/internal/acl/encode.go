package acl

import (
	"maps"
	"slices"

	"shardkv/internal/wire"
)

// Append appends the user's name and rights, for a node that runs its scripts.
func (u *User) Append(b []byte) []byte {
	b = wire.AppendStrings(append(wire.AppendString(b, u.Name), byte(u.Access)), u.Keys)
	b = wire.AppendStrings(b, slices.Collect(maps.Keys(u.Denied)))
	return wire.AppendStrings(wire.AppendBool(b, u.Channels == nil), u.Channels)
}

// ReadUser reads what Append wrote.
func ReadUser(r *wire.Reader) *User {
	u := &User{Name: r.String(), Access: Level(r.Int(int(Admin))), Keys: r.Strings()}
	for _, name := range r.Strings() {
		if u.Denied == nil {
			u.Denied = map[string]bool{}
		}
		u.Denied[name] = true
	}
	if all, channels := r.Bool(), r.Strings(); !all {
		u.Channels = append([]string{}, channels...)
	}
	return u
}

// LoginAs returns a login with fixed rights.
func LoginAs(u *User) *Login {
	l := new(Login)
	l.user.Store(u)
	return l
}
