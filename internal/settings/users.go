package settings

import (
	"maps"
	"slices"

	"shardkv/internal/wire"
)

// Limits of Users, which travel in one message. They are part of the log's format.
const (
	MaxUserRecords = 10_000
	MaxUserBytes   = 4 << 20
)

// Tags in the ctrler's log, since cluster version 5.
const (
	TagUserEdit   byte = 26
	TagAdoptUsers byte = 27
)

// Users has the records of the stored users. The ctrler does not read them, so that every
// release applies an edit alike. A value is never changed once made.
type Users struct {
	Num     uint64 // of edits so far
	ID      uint64 // of the last edit; unlike Num it never recurs after a recovery of the ctrler
	Records map[string]string
}

// UserEdit is a command of the ctrler's log, which swaps all its records or none.
type UserEdit struct {
	ID    uint64 // random
	Swaps []Swap
}

// Swap replaces a record if it is still Old. The empty text stands for no record.
type Swap struct{ Key, Old, New string }

// Admits says whether no other edit has changed the records of e. One that is repeated is admitted.
func (u Users) Admits(e UserEdit) bool {
	return !slices.ContainsFunc(e.Swaps, func(s Swap) bool { return u.Records[s.Key] != s.Old && u.Records[s.Key] != s.New })
}

// With returns the users after an edit.
func (u Users) With(e UserEdit) Users {
	next := Users{Num: u.Num + 1, ID: e.ID, Records: make(map[string]string, len(u.Records)+1)}
	maps.Copy(next.Records, u.Records)
	for _, s := range e.Swaps {
		if s.New == "" {
			delete(next.Records, s.Key)
		} else {
			next.Records[s.Key] = s.New
		}
	}
	return next
}

// Fits says whether the users are within their limits.
func (u Users) Fits() bool {
	size := 0
	for key, record := range u.Records {
		size += len(key) + len(record)
	}
	return len(u.Records) <= MaxUserRecords && size <= MaxUserBytes
}

// Append appends the encoding that ReadUsers reads.
func (u Users) Append(b []byte) []byte {
	b = wire.AppendUvarints(b, u.Num, u.ID, uint64(len(u.Records)))
	for _, key := range slices.Sorted(maps.Keys(u.Records)) {
		b = wire.AppendString(wire.AppendString(b, key), u.Records[key])
	}
	return b
}

// ReadUsers reads what Users.Append wrote.
func ReadUsers(r *wire.Reader) Users {
	u := Users{Num: r.Uvarint(), ID: r.Uvarint(), Records: map[string]string{}}
	for range r.Count(2) {
		key := r.String()
		u.Records[key] = r.String()
	}
	return u
}

// Kind names the command for errors.
func (UserEdit) Kind() string { return "edit users" }

// Append appends the command.
func (e UserEdit) Append(b []byte) []byte {
	return e.AppendBody(append(b, commandVersion, TagUserEdit))
}

// AppendBody appends what ReadUserEdit reads.
func (e UserEdit) AppendBody(b []byte) []byte {
	b = wire.AppendUvarints(b, e.ID, uint64(len(e.Swaps)))
	for _, s := range e.Swaps {
		b = wire.AppendString(wire.AppendString(wire.AppendString(b, s.Key), s.Old), s.New)
	}
	return b
}

// ReadUserEdit reads a UserEdit behind its tag.
func ReadUserEdit(r *wire.Reader) UserEdit {
	e := UserEdit{ID: r.Uvarint()}
	for range r.Count(3) {
		e.Swaps = append(e.Swaps, Swap{r.String(), r.String(), r.String()})
	}
	return e
}

// AdoptUsers is the command that gives a recovered ctrler the newest users that any node has.
type AdoptUsers struct{ Users Users }

// Kind names the command for errors.
func (AdoptUsers) Kind() string { return "adopt users" }

// Append appends the command. ReadUsers reads what follows its tag.
func (c AdoptUsers) Append(b []byte) []byte {
	return c.Users.Append(append(b, commandVersion, TagAdoptUsers))
}
