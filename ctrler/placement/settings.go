package placement

import (
	"shardkv/internal/settings"
	"shardkv/internal/version"
)

const rowSettings byte = 's' // -> settings.Settings; absent before version 3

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
