package security

import (
	"encoding/hex"
	"strings"

	"shardkv/node/config"
	"shardkv/node/internal/acl"
)

var levels = map[string]acl.Level{config.AccessRead: acl.Read, config.AccessWrite: acl.Write, config.AccessAdmin: acl.Admin}

// Accounts returns the users of a configuration, with that of client.password.
func Accounts(c config.Config) []acl.Account {
	accounts := acl.DefaultAccounts(string(c.Client.Password))
	for _, u := range c.Users {
		a := acl.Account{User: acl.User{Name: u.Name, Access: levels[u.Access], Keys: acl.KeysMatching(u.Keys...), Commands: acl.Denying(u.Deny...), Channels: u.Channels}}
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
