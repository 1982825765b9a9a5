package acl

import (
	"strings"
	"testing"

	"shardkv/internal/tooling/formattest"
)

func TestVersion5IsUnchanged(t *testing.T) {
	user := &User{
		Name: "name", Access: Admin, Stored: true,
		Keys:     []KeyPattern{{Glob: "r*", Uses: Reads}, {Glob: "w*", Uses: Writes}, {Glob: "b*", Uses: Both}},
		Commands: []CommandRule{{Allow: true, Category: CategoryOf("hash")}, {Name: "config", First: "set"}},
	}
	formattest.Codec(t, user, (*User).Append, ReadUser,
		"\x04name\x03\x01\x00\x03\x02r*\x01\x02w*\x02\x02b*\x03\x02\x01@\x00\x00\x00\x00\x06config\x03set\x01\x00")
	user = &User{Name: "name", Access: Write, Channels: []string{"news"}}
	formattest.Codec(t, user, (*User).Append, ReadUser, "\x04name\x02\x00\x01\x00\x00\x00\x01\x04news")

	// A category travels as its bit.
	formattest.Bytes(t, []byte(strings.Join(Category(1<<21-1).Names(), " ")),
		"keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin fast slow "+
			"blocking dangerous connection transaction scripting")
}
