package command

import (
	"slices"
	"strings"

	"shardkv/internal/kv"
	"shardkv/node/access/acl"
)

// permission is what a command that the node answers itself asks of its user.
type permission struct {
	level   acl.Level
	allKeys bool // refused to a file's user with key patterns
	audited bool // logged with its user
}

// permissions lists the commands whose flags do not imply the right permission.
var permissions = map[string]permission{
	"scan":              {level: acl.Read}, // filters its reply
	"keys":              {level: acl.Read},
	"randomkey":         {level: acl.Read},
	"dbsize":            {level: acl.Read},
	"eval_ro":           {level: acl.Read}, // each call of a script is checked
	"evalsha_ro":        {level: acl.Read},
	"fcall_ro":          {level: acl.Read},
	"publish":           {level: acl.Write},
	"spublish":          {level: acl.Write},
	"script|flush":      {level: acl.Write, allKeys: true, audited: true},
	"script|kill":       {level: acl.Write, allKeys: true, audited: true},
	"function|kill":     {level: acl.Write, allKeys: true, audited: true},
	"client|no-evict":   {level: acl.Admin},
	"client|list":       {level: acl.Admin}, // monitoring polls these, so they are not logged
	"monitor":           {level: acl.Admin, allKeys: true, audited: true},
	"config|get":        {level: acl.Read}, // filters its reply
	"module|list":       {level: acl.Read}, // HELLO tells the same
	"acl|users":         {level: acl.Admin},
	"acl|list":          {level: acl.Admin, allKeys: true},
	"acl|getuser":       {level: acl.Admin, allKeys: true},
	"acl|dryrun":        {level: acl.Admin, allKeys: true},
	"acl|log":           {level: acl.Admin, allKeys: true},
	"latency|histogram": {level: acl.Read}, // INFO tells the same
	"latency|history":   {level: acl.Read},
	"latency|latest":    {level: acl.Read},
	"slowlog|len":       {level: acl.Admin},
	"slowlog|get":       {level: acl.Admin, allKeys: true},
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

// permits says whether a user has the level and the keys for a command that the node answers itself.
func (m *Command) permits(u *acl.User) bool {
	p := m.permission()
	return u.Access >= p.level && (!p.allKeys || u.Stored || u.AllKeys())
}

// Audited says whether the command is logged with its user.
func (m *Command) Audited() bool { return m.permission().audited }

// CheckName returns an *acl.Denial if the user's rules deny the command or its subcommand.
// As in Redis, what a client may send before it logs in cannot be denied.
func (m *Command) CheckName(u *acl.User, args [][]byte) error {
	if len(u.Commands) == 0 || m.Flags.Has(kv.FlagNoAuth) {
		return nil
	}
	var first []byte
	if len(args) > 1 {
		first = args[1]
	}
	if i := slices.IndexFunc(m.parts, func(part *Command) bool { return strings.EqualFold(part.Name, string(first)) }); i >= 0 {
		m = m.parts[i]
	}
	container, _, _ := strings.Cut(m.FullName, "|")
	switch allowed := u.MayRun(container, first, m.Categories); {
	case allowed && m.FullName == "function|restore" && len(args) == 4 && kv.IsWord(args[3], "FLUSH"):
		return byName["function"].CheckName(u, [][]byte{args[0], args[3]}) // It does what FUNCTION FLUSH does.
	case allowed:
		return nil
	case m.asksPublicFacts(args) && u.MayRunDespite(privileged, container, first, m.Categories):
		return nil
	case m.help:
		return u.Deny(m.FullName + "|help")
	}
	return u.Deny(m.FullName)
}

// CheckMalformed judges a command on data that Parse has refused. Redis denies a stored user's
// keys before it reads the options.
func (m *Command) CheckMalformed(u *acl.User, args [][]byte) error {
	if _, fits := m.CheckSubcommand(args); !u.Stored || !fits || !m.Takes(len(args)) || m.Keys.First == 0 || m.FindKeys != nil {
		return nil
	}
	return u.Check(kv.Command{Op: m.Op, Args: args[1:]})
}

// DryRun returns the *acl.Denial that a user would get for any command with enough arguments, or nil.
func (m *Command) DryRun(u *acl.User, args [][]byte) error {
	if !m.OnData {
		return m.Authorize(u, args)
	}
	if err := m.CheckName(u, args); err != nil {
		return err
	}
	data, err := m.Parse(args)
	if err != nil {
		return m.CheckMalformed(u, args)
	}
	return u.Check(data)
}

// Authorize checks a command that the node answers itself. acl.User.Check is for those on data.
func (m *Command) Authorize(u *acl.User, args [][]byte) error {
	if err := m.CheckName(u, args); err != nil {
		return err
	}
	if !m.permits(u) {
		return u.Deny(m.FullName)
	}
	if m.Publishes() {
		return u.CheckPublish(args[1], args[2])
	}
	if m.ChangesSubscriptions() {
		return m.checkSubscriptions(u, args[1:])
	}
	if m.IsEval() { // Each command of the script is checked when it runs.
		declared, _ := EvalKeys(args)
		if m.Flags.Has(kv.FlagReadOnly) {
			return u.CheckKeys(acl.Reads, declared...)
		}
		return u.CheckKeys(acl.Both, declared...)
	}
	if m.FullName == "watch" {
		return u.CheckKeys(acl.Inspects, args[1:]...)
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
			return u.DenyChannel(name)
		}
	}
	return nil
}
