package security

import (
	"encoding/hex"
	"os"
	"strings"

	"shardkv/node/access/acl"
	"shardkv/node/config"
)

var levels = map[string]acl.Level{config.AccessRead: acl.Read, config.AccessWrite: acl.Write, config.AccessAdmin: acl.Admin}

// Accounts returns the users of a configuration, with that of client.password.
func Accounts(c config.Config) []acl.Account {
	accounts := acl.DefaultAccounts(string(c.Client.Password))
	for _, u := range c.Users {
		a := acl.Account{User: acl.User{Name: u.Name, Access: levels[u.Access], Keys: acl.KeysMatching(u.Keys...), Commands: acl.Denying(u.Deny...), Channels: u.Channels}}
		a.Initial = u.Stored
		for _, password := range u.Passwords {
			if digits, hashed := strings.CutPrefix(string(password), config.HashPrefix); !hashed {
				a.Passwords = append(a.Passwords, acl.Sum(string(password)))
			} else if sum, err := hex.DecodeString(digits); err == nil && len(sum) == len(acl.Hash{}) {
				a.Passwords = append(a.Passwords, acl.Hash(sum))
			}
		}
		accounts = append(accounts, a)
	}
	return accounts
}

// HowUsersChange says what makes nodes like this one take over changed users.
func HowUsersChange(c config.Config) string {
	for _, name := range []string{"SHARDKV_CLIENT_PASSWORD", "SHARDKV_USERS"} {
		if os.Getenv(name) != "" {
			return "restart each node whose " + name + " is outdated, since a reload does not see variables"
		}
	}
	if len(c.SecretPaths()) > 0 {
		return "wait 30 s if a file of passwords has changed, or else reload the nodes"
	}
	return "send SIGHUP"
}
