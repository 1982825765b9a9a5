package acl

import (
	"math"

	"shardkv/internal/wire"
)

// Append appends the user's name and rights, for a node that runs its scripts.
func (u *User) Append(b []byte) []byte {
	b = wire.AppendBool(append(wire.AppendString(b, u.Name), byte(u.Access)), u.Stored)
	b = wire.AppendUvarints(wire.AppendBool(b, u.Keys == nil), uint64(len(u.Keys)))
	for _, p := range u.Keys {
		b = append(wire.AppendString(b, p.Glob), byte(p.Uses))
	}
	b = wire.AppendUvarints(b, uint64(len(u.Commands)))
	for _, r := range u.Commands {
		b = wire.AppendUvarints(wire.AppendBool(b, r.Allow), uint64(r.Category))
		b = wire.AppendString(wire.AppendString(b, r.Name), r.First)
	}
	return wire.AppendStrings(wire.AppendBool(b, u.Channels == nil), u.Channels)
}

// ReadUser reads what Append wrote.
func ReadUser(r *wire.Reader) *User {
	u := &User{Name: r.String(), Access: Level(r.Int(int(Admin))), Stored: r.Bool()}
	if all := r.Bool(); !all {
		u.Keys = []KeyPattern{}
	}
	for range r.Count(2) {
		u.Keys = append(u.Keys, KeyPattern{r.String(), Use(r.Int(int(Both)))})
	}
	for range r.Count(4) {
		u.Commands = append(u.Commands, CommandRule{r.Bool(), Category(r.Int(math.MaxUint32)), r.String(), r.String()})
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
