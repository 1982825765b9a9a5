package command

import (
	"strings"

	"shardkv/node/access/acl"
)

// AsStored returns a file's account as a stored one, whose ACL rules allow the same commands.
func AsStored(file acl.Account) acl.Account {
	stored, _ := acl.ParseAccount(file.Name, file.Rules()) // Package config has refused the patterns that no rule can express.
	stored.Passwords = file.Passwords
	// The categories only come close to a level, and a stored user's key patterns do not keep it from flushing.
	for _, cmd := range Table {
		if cmd.OnData {
			continue
		}
		parts := cmd.Subs
		if len(parts) == 0 {
			parts = []*Command{cmd}
		}
		for _, part := range parts {
			if part.FullName == "config|get" { // With a rule it would get all settings. Without one it gets the public ones.
				continue
			}
			name, first, _ := strings.Cut(part.FullName, "|")
			allow := part.permits(&file.User) && file.MayRun(name, []byte(first), part.Categories)
			if allow != stored.MayRun(name, []byte(first), part.Categories) {
				stored.Commands = append(stored.Commands, acl.CommandRule{Allow: allow, Name: name, First: first})
			}
		}
	}
	return stored
}
