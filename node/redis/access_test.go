package redis

import (
	"regexp"
	"strings"
	"testing"

	"shardkv/node/access/acl"
)

// testAccount has the password "pw-" and its name.
func testAccount(name string, access acl.Level, keys ...string) acl.Account {
	return acl.Account{User: acl.User{Name: name, Access: access, Keys: acl.KeysMatching(keys...)}, Passwords: []acl.Hash{acl.Sum("pw-" + name)}}
}

// matches sends an inline command and holds the start of its reply to a regular expression.
func (c *client) matches(line, pattern string) {
	c.t.Helper()
	if got := c.ask(strings.Fields(line)...); !regexp.MustCompile("(?s)^" + pattern).MatchString(got) {
		c.t.Errorf("%s: %q, want %s", line, got, pattern)
	}
}

func TestAccessLevelsAndKeyPatterns(t *testing.T) {
	k := dial(t, serve(t, newFake(), func(c *Config) {
		c.Users = acl.NewTable([]acl.Account{
			testAccount("root", acl.Admin), testAccount("app", acl.Write, "app:*"), testAccount("viewer", acl.Read), testAccount("ops", acl.Admin, "ops:*"),
		})
	}))
	k.matches("ACL WHOAMI", "-NOAUTH")
	k.matches("AUTH pw-root", "-WRONGPASS")
	k.matches("AUTH root pw-app", "-WRONGPASS")
	k.matches("AUTH root pw-root", "OK")
	k.matches("SET other 1", "OK")

	k.matches("HELLO 2 AUTH app pw-app", `\[server`)
	k.matches("HELLO 2 AUTH root pw-root NOSUCH", "-ERR")
	k.matches("AUTH root wrong", "-WRONGPASS")
	k.matches("ACL WHOAMI", "app$")
	k.matches("CLIENT INFO", ".* user=app ")
	k.matches("SET app:1 1", "OK")
	k.matches("DEL app:1 other", "-NOPERM No permissions to access a key$")
	k.matches("SCAN 0 COUNT 100", `\[0 \[app:1]]`)
	k.matches("SCAN 0 MATCH o*", `\[0 \[]]`)
	k.matches("SLOWLOG RESET", `-NOPERM User app has no permissions to run the 'slowlog\|reset' command$`)

	k.matches("AUTH viewer pw-viewer", "OK")
	k.matches("GETDEL other", "-NOPERM")
	k.matches("GET other", "1$")

	k.matches("AUTH ops pw-ops", "OK")
	k.matches("SLOWLOG LEN", ":")
	k.matches("SLOWLOG GET", "-NOPERM")
	k.matches("RESET", "RESET")
	k.matches("GET ops:1", "-NOAUTH")
}

func TestRemovedUserIsRefusedBeforeItsConnectionIsClosed(t *testing.T) {
	users := acl.NewTable([]acl.Account{testAccount("app", acl.Write)})
	k := dial(t, serve(t, newFake(), func(c *Config) { c.Users = users }))
	k.matches("AUTH app pw-app", "OK")
	users.Replace(acl.DefaultAccounts("secret"))
	k.matches("GET k", "-NOAUTH")
	k.closed()
}
