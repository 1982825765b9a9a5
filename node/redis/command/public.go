package command

import (
	"slices"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/node/access/acl"
)

// publicSettings are those that need no privileges. Libraries check them when they connect.
var publicSettings = []string{"databases", "maxmemory", "maxmemory-policy", "notify-keyspace-events", "timeout"}

// privileged is the categories that the user of an application usually lacks.
var privileged = acl.CategoryOf("admin", "dangerous")

// asksPublicFacts says whether a request is INFO server, or a CONFIG GET that matches a public setting. Without
// these answers StackExchange.Redis takes a node for a cluster or a sentinel, since CLUSTER and SENTINEL work too.
func (m *Command) asksPublicFacts(args [][]byte) bool {
	switch m.FullName {
	case "info":
		return len(args) == 2 && kv.IsWord(args[1], "SERVER")
	case "config|get":
		return len(args) > 2 && slices.ContainsFunc(args[2:], matchesPublicSetting)
	}
	return false
}

func matchesPublicSetting(pattern []byte) bool {
	return slices.ContainsFunc(publicSettings, func(name string) bool { return glob.Match(pattern, []byte(name), true) })
}

// IsPublicSetting says whether every user who may send CONFIG GET gets a setting.
func IsPublicSetting(name string) bool { return slices.Contains(publicSettings, name) }

// MayReadAllSettings says whether CONFIG GET gives a user more than the public settings.
func MayReadAllSettings(u *acl.User) bool {
	get := []byte("get")
	return u.Access >= acl.Admin && u.MayRun("config", get, byName["config"].Sub(get).Categories)
}
