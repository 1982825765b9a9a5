// Package rights decides what the HTTP port shows a user. It has no rules of its own: it asks
// whether the Redis port would run the commands that tell the same.
package rights

import (
	"cmp"
	"fmt"
	"strconv"

	"shardkv/internal/kv"
	"shardkv/node/access/acl"
	"shardkv/node/redis/command"
)

// Run returns the *acl.Denial that the user would get for a known command, or nil.
func Run(u *acl.User, words ...string) error {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	cmd, _ := command.Resolve(args)
	return cmd.DryRun(u, args)
}

// Select returns nil if the user can reach a database, as clients number it.
func Select(u *acl.User, db int) error {
	if db == 0 { // Every connection begins there.
		return nil
	}
	if err := Run(u, "SELECT", strconv.Itoa(db)); err != nil {
		return fmt.Errorf("%w for database %d", err, db)
	}
	return nil
}

// AllDatabases says whether the user can reach every database.
func AllDatabases(u *acl.User) bool {
	for db := range kv.Databases {
		if Select(u, db) != nil {
			return false
		}
	}
	return true
}

// List returns nil if the user may list its keys in a database.
func List(u *acl.User, db int) error { return cmp.Or(Select(u, db), Run(u, "SCAN", "0")) }

// SeesName says whether an answer may name a key that the user has not asked for.
func SeesName(u *acl.User, db int, key string) bool {
	return u.CanRead([]byte(key)) && List(u, db) == nil
}

// SeesAllNames says whether an answer may name any key.
func SeesAllNames(u *acl.User) bool { return u.AllKeys() && AllDatabases(u) && List(u, 0) == nil }

// SeesOthersCommands says whether the user may learn what other users have sent.
func SeesOthersCommands(u *acl.User) bool { return Run(u, "SLOWLOG", "GET") == nil }

// SeesOthersConnections says whether the user may learn who else is connected.
func SeesOthersConnections(u *acl.User) bool { return Run(u, "CLIENT", "LIST") == nil }
