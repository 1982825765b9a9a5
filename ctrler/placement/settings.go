package placement

import (
	"shardkv/internal/settings"
	"shardkv/internal/version"
)

const (
	rowSettings byte = 's' // -> settings.Settings; absent before version 3
	rowCaches   byte = 'C' // -> settings.Caches; absent before version 6
)

// Settings returns what clients have set for the whole cluster.
func (s *State) Settings() settings.Settings { return s.settings }

func (s *State) configure(tx Tx, c settings.Change) (*State, *Refusal) {
	if err := s.formed(); err != nil {
		return nil, err
	}
	if err := version.Require("notify-keyspace-events", version.ChangeStream, s.version); err != nil {
		return nil, refuse("%v", err)
	}
	next := s.edit()
	next.settings = s.settings.With(c)
	tx.Put([]byte{rowSettings}, next.settings.Append(nil))
	return next, nil
}

// Caches returns the databases whose keys may be evicted.
func (s *State) Caches() settings.Caches { return s.caches }

// editCaches ignores an edit that another has overtaken. Its sender sees that in the caches.
func (s *State) editCaches(tx Tx, e settings.CacheEdit) (*State, *Refusal) {
	if err := s.formed(); err != nil {
		return nil, err
	}
	if err := version.Require("a cache", version.Caches, s.version); err != nil {
		return nil, refuse("%v", err)
	}
	next := s.edit()
	if e.Replaces(s.caches) {
		next.caches = e.To
		tx.Put([]byte{rowCaches}, e.To.Append(nil))
	}
	return next, nil
}

// Admits says whether a command is an edit that would replace its list.
func (s *State) Admits(c Command) bool {
	switch e := c.(type) {
	case settings.CacheEdit:
		return e.Replaces(s.caches)
	}
	return false
}
