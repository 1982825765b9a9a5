package backup

import "shardkv/internal/settings"

// Settings is what a cluster stores beside its keys.
type Settings struct {
	Cluster string  `json:"cluster"` // its id
	Users   []User  `json:"users,omitempty"`
	Caches  []Cache `json:"caches,omitempty"`
	Events  string  `json:"notify_keyspace_events,omitempty"`

	FileUsers string `json:"file_users,omitempty"` // Site.FileUsers, only in the points of a primary that has a standby

	UsersDenied bool `json:"users_denied,omitempty"` // there are users, but the backup's login may not list them
	Unconfirmed bool `json:"unconfirmed,omitempty"`  // the node has not heard the ctrler since its start, so any part may be missing or old

	Feeds []settings.FeedSpec `json:"feeds,omitempty"` // since cluster version 9
}

// User is a stored user. Its fields need not be UTF-8.
type User struct {
	Name  []byte `json:"name"`
	Rules []byte `json:"rules"` // as in ACL LIST, which has only the hashes of passwords
}

// Deleted says that this is a user with `stored` that was deleted, and must not return from a file.
func (u User) Deleted() bool { return len(u.Rules) == 0 }

// Cache is what `cache set` has stored for a database.
type Cache struct {
	DB       int   `json:"db"`   // as in SELECT
	Size     int64 `json:"size"` // 0 in a SettingsRequest unsets the cache
	Volatile bool  `json:"volatile"`
}

// SettingsRequest is what PathSettings takes. It may be repeated.
type SettingsRequest struct {
	Settings Settings `json:"settings"`
	// Replace overwrites the events. It also overwrites caches, and makes one even of a database with keys,
	// while the cluster has the marker of a restore.
	Replace bool `json:"replace"`
	// KeysFollow defers the caches that could evict a key, even if the present keys fit.
	KeysFollow bool `json:"keys_follow,omitempty"`
	// Exact gives a standby these settings and no others.
	Exact bool `json:"exact,omitempty"`
	// UsersOnly gives a standby these users and no others, and leaves its other settings. It needs cluster version 9.
	UsersOnly bool `json:"users_only,omitempty"`
}

// SettingsAnswer is the answer of PathSettings.
type SettingsAnswer struct {
	Warnings []string `json:"warnings"` // they name what was not restored

	Changes  []string `json:"changes,omitempty"`  // a line for each
	Caches   []int    `json:"caches,omitempty"`   // the databases that are caches afterwards
	Deferred []Cache  `json:"deferred,omitempty"` // to be sent again after the keys
}
