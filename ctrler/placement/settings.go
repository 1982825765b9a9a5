package placement

import (
	"shardkv/internal/feed"
	"shardkv/internal/settings"
	"shardkv/internal/version"
)

const (
	rowSettings byte = 's' // -> settings.Settings; absent before version 3
	rowCaches   byte = 'C' // -> settings.Caches; absent before version 6
	rowFeeds    byte = 'F' // -> feed.List; absent before version 9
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

// Feeds returns the streams that the cluster fills.
func (s *State) Feeds() feed.List { return s.feeds }

func (s *State) editCaches(tx Tx, e settings.CacheEdit) (*State, *Refusal) {
	next := s.edit()
	return next, s.editList(tx, e, &next.caches, rowCaches, version.Require("a cache", version.Caches, s.version))
}

func (s *State) editFeeds(tx Tx, e settings.FeedEdit) (*State, *Refusal) {
	next := s.edit()
	return next, s.editList(tx, e, &next.feeds, rowFeeds, version.Require("a feed", version.Feeds, s.version))
}

// editList ignores an edit that another has overtaken. Its sender sees that in the list.
func (s *State) editList[L settings.List](tx Tx, e settings.Edit[L], list *L, row byte, tooOld error) *Refusal {
	if err := s.formed(); err != nil {
		return err
	}
	if tooOld != nil {
		return refuse("%v", tooOld)
	}
	if e.Replaces(*list) {
		*list = e.To
		tx.Put([]byte{row}, e.To.Append(nil))
	}
	return nil
}

// Admits says whether a command is an edit that would replace its list.
func (s *State) Admits(c Command) bool {
	switch e := c.(type) {
	case settings.CacheEdit:
		return e.Replaces(s.caches)
	case settings.FeedEdit:
		return e.Replaces(s.feeds)
	}
	return false
}
