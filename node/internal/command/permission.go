package command

import (
	"strings"

	"shardkv/internal/kv"
	"shardkv/node/internal/acl"
)

// permission is what a command that the node answers itself asks of its user.
type permission struct {
	level   acl.Level
	allKeys bool // refused to a user with key patterns
	audited bool // logged with its user
}

// permissions lists the commands whose flags do not imply the right permission.
var permissions = map[string]permission{
	"scan":            {level: acl.Read}, // filters its reply
	"keys":            {level: acl.Read},
	"randomkey":       {level: acl.Read},
	"dbsize":          {level: acl.Read},
	"eval_ro":         {level: acl.Read}, // each call of a script is checked
	"evalsha_ro":      {level: acl.Read},
	"fcall_ro":        {level: acl.Read},
	"publish":         {level: acl.Write},
	"spublish":        {level: acl.Write},
	"script|flush":    {level: acl.Write, allKeys: true, audited: true},
	"script|kill":     {level: acl.Write, allKeys: true, audited: true},
	"function|kill":   {level: acl.Write, allKeys: true, audited: true},
	"client|no-evict": {level: acl.Admin},
	"client|list":     {level: acl.Admin}, // monitoring polls these, so they are not logged
	"monitor":         {level: acl.Admin, allKeys: true, audited: true},
	"config|get":      {level: acl.Read}, // filters its reply
	"module|list":     {level: acl.Read}, // HELLO tells the same
	"slowlog|len":     {level: acl.Admin},
	"slowlog|get":     {level: acl.Admin, allKeys: true},
}

// permission derives what the command needs. One that reads or writes without
// naming keys may reach any key.
func (m *Command) permission() permission {
	if p, ok := permissions[m.FullName]; ok {
		return p
	}
	switch keyless := m.Keys.First == 0; {
	case m.Flags.Has(kv.FlagNoAuth):
		return permission{}
	case m.Flags.Has(kv.FlagAdmin):
		return permission{level: acl.Admin, audited: true}
	case m.Flags.Has(kv.FlagWrite):
		return permission{level: acl.Write, allKeys: keyless, audited: keyless}
	default:
		return permission{level: acl.Read, allKeys: keyless && m.Flags.Has(kv.FlagReadOnly)}
	}
}

// Audited says whether the command is logged with its user.
func (m *Command) Audited() bool { return m.permission().audited }

// CheckName returns the Redis error if the user is denied the command or its subcommand by name.
// As in Redis, what a client may send before it logs in cannot be denied.
func (m *Command) CheckName(u *acl.User, args [][]byte) error {
	if len(u.Denied) == 0 || m.Flags.Has(kv.FlagNoAuth) {
		return nil
	}
	name := m.FullName
	if m.help || len(args) > 1 && kv.Lookup(m.Subcommands, args[1]) != 0 { // These have no row of their own.
		name += "|" + strings.ToLower(string(args[1]))
	}
	return u.CheckName(name)
}

// Authorize checks a command that the node answers itself. acl.User.Check is for those on data.
func (m *Command) Authorize(u *acl.User, args [][]byte) error {
	if err := m.CheckName(u, args); err != nil {
		return err
	}
	p := m.permission()
	if u.Access < p.level || p.allKeys && !u.AllKeys() {
		return u.Deny(m.FullName)
	}
	if m.Publishes() {
		return u.CheckPublish(args[1], args[2])
	}
	if m.ChangesSubscriptions() {
		return m.checkSubscriptions(u, args[1:])
	}
	keys := m.Keys
	if keys.First == 0 {
		return nil
	}
	if keys.Last < 0 {
		keys.Last += len(args)
	}
	for i := keys.First; i <= keys.Last; i += keys.Step {
		if !u.CanRead(args[i]) {
			return acl.ErrKey
		}
	}
	return nil
}

// checkSubscriptions refuses the whole command for one forbidden name. Anybody may unsubscribe.
func (m *Command) checkSubscriptions(u *acl.User, names [][]byte) error {
	for _, name := range names {
		allowed := true
		switch m.Name {
		case "subscribe", "ssubscribe":
			allowed = u.CanSubscribe(name)
		case "psubscribe":
			allowed = u.CanSubscribePattern(string(name))
		}
		if !allowed {
			return acl.ErrChannel
		}
	}
	return nil
}
