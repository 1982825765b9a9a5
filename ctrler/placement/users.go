package placement

import (
	"maps"
	"slices"

	"shardkv/internal/settings"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// These rows are absent before version 5.
const (
	rowUsers byte = 'U' // -> Num and ID of settings.Users
	rowUser  byte = 'u' // key -> one of its records
)

// Users returns the stored users.
func (s *State) Users() settings.Users { return s.users }

func (s *State) editUsers(tx Tx, e settings.UserEdit) (*State, *Refusal) {
	if err := s.formed(); err != nil {
		return nil, err
	}
	if err := version.Require("storing users", version.StoredUsers, s.version); err != nil {
		return nil, refuse("%v", err)
	}
	if !s.users.Admits(e) {
		return nil, refuse("the user was changed meanwhile")
	}
	users := s.users.With(e)
	if !users.Fits() {
		return nil, refuse("a cluster stores at most %d users or %d MiB of their rules: delete some", settings.MaxUserRecords, settings.MaxUserBytes>>20)
	}
	var keys []string
	for _, swap := range e.Swaps {
		keys = append(keys, swap.Key)
	}
	return s.storeUsers(tx, users, keys), nil
}

func (s *State) adoptUsers(tx Tx, users settings.Users) *State {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(s.users.Records)), maps.Keys(users.Records))
	slices.Sort(keys)
	return s.storeUsers(tx, users, keys)
}

// storeUsers replaces the users, whose records differ at most in some keys.
func (s *State) storeUsers(tx Tx, users settings.Users, keys []string) *State {
	for _, key := range keys {
		row := append([]byte{rowUser}, key...)
		if record, exists := users.Records[key]; exists {
			tx.Put(row, []byte(record))
		} else {
			tx.Delete(row)
		}
	}
	tx.Put([]byte{rowUsers}, wire.AppendUvarints(nil, users.Num, users.ID))
	next := s.edit()
	next.users = users
	return next
}

func (s *State) loadUsers(r Reader) error {
	err := eachRow(r, rowUsers, 0, func(_ []byte, w *wire.Reader) {
		s.users = settings.Users{Num: w.Uvarint(), ID: w.Uvarint(), Records: map[string]string{}}
	})
	if err != nil || s.users.Num == 0 {
		return err
	}
	return eachRow(r, rowUser, 0, func(key []byte, w *wire.Reader) { s.users.Records[string(key)] = string(w.Rest()) })
}
