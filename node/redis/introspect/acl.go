package introspect

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"

	"shardkv/internal/kv"
	"shardkv/node/access/acl"
	"shardkv/node/access/users"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
)

const maxPasswordBits = 4096

var replyNoStore = kv.ErrorReply("ERR this server cannot store users")

// AwaitUser precedes a login; see users.Service.AwaitUser.
func (n *Node) AwaitUser(ctx context.Context, name string) error {
	if n.config.StoredUsers == nil {
		return nil
	}
	return n.config.StoredUsers.AwaitUser(ctx, name)
}

func (r request) editor() users.Editor {
	login := r.client.Login.Load()
	return users.Editor{User: login.User(), Anonymous: login == r.config.Users.Anonymous()}
}

func (r request) aclSetUser() kv.Reply {
	if r.config.StoredUsers == nil {
		return replyNoStore
	}
	if err := r.config.StoredUsers.Set(context.Background(), r.editor(), string(r.args[2]), texts(r.args[3:])); err != nil {
		return kv.ErrorReply(kv.OneLine(err.Error()))
	}
	return reply.OK
}

func (r request) aclDelUser() kv.Reply {
	if r.config.StoredUsers == nil {
		return replyNoStore
	}
	deleted, err := r.config.StoredUsers.Delete(context.Background(), r.editor(), texts(r.args[2:]))
	if err != nil {
		return kv.ErrorReply(kv.OneLine(err.Error()))
	}
	return reply.Int(deleted)
}

func texts(args [][]byte) []string {
	all := make([]string, len(args))
	for i, arg := range args {
		all[i] = string(arg)
	}
	return all
}

func (request) aclSave() kv.Reply { return reply.OK }

func (r request) aclUsers() kv.Reply { return reply.List(r.config.Users.Names(), reply.Text) }

func (r request) aclList() kv.Reply {
	var lines []string
	for _, name := range r.config.Users.Names() {
		if a, exists := r.config.Users.Account(name); exists {
			lines = append(lines, "user "+name+" "+a.Rules())
		}
	}
	return reply.List(lines, reply.Text)
}

func (r request) aclGetUser() kv.Reply {
	a, exists := r.config.Users.Account(string(r.args[2]))
	if !exists {
		return kv.Reply{}
	}
	d, text := a.Describe(), reply.Text
	return reply.Map(
		text("flags"), reply.Set(reply.Each(d.Flags, text)...), text("passwords"), reply.List(d.Hashes, text),
		text("commands"), text(d.Commands), text("keys"), text(d.Keys), text("channels"), text(d.Channels),
		text("selectors"), kv.ArrayOf(),
	)
}

// aclDryRun is ACL DRYRUN user command [arg ...].
func (r request) aclDryRun() kv.Reply {
	a, exists := r.config.Users.Account(string(r.args[2]))
	if !exists {
		return reply.Errorf("ERR User '%.*s' not found", reply.Quoted, r.args[2])
	}
	_, args, malformed := command.CutPrefix(r.args[3:])
	if malformed != nil {
		return reply.Error(malformed)
	}
	cmd, fits := command.Resolve(args)
	if container := command.Lookup(args[0]); cmd == nil && container != nil && len(args) == 2 && kv.IsWord(args[1], "HELP") {
		cmd, fits = container.Help(), true
	}
	switch {
	case cmd == nil:
		return reply.Errorf("ERR Command '%.*s' not found", reply.Quoted, args[0])
	case !fits:
		return reply.Errorf("ERR wrong number of arguments for '%s' command", cmd.FullName)
	}
	if denial, denied := errors.AsType[*acl.Denial](cmd.DryRun(&a.User, args)); denied {
		return reply.Text(denial.Explain())
	}
	return reply.OK
}

// aclCat is ACL CAT [category].
func (r request) aclCat() kv.Reply {
	if len(r.args) == 2 {
		return reply.List(acl.AllCategories.Names(), reply.Text)
	}
	if len(r.args) > 3 {
		return reply.BadSubcommand(r.args)
	}
	category := acl.CategoryOf(string(r.args[2]))
	if category == 0 {
		return reply.Errorf("ERR Unknown category '%.*s'", reply.Quoted, r.args[2])
	}
	var names []string
	for _, cmd := range listed {
		if cmd.Categories&category != 0 {
			names = append(names, cmd.FullName)
		}
	}
	return reply.List(names, reply.Text)
}

// aclGenPass is ACL GENPASS [bits].
func (r request) aclGenPass() kv.Reply {
	bits, ok := int64(256), true
	if len(r.args) > 2 {
		bits, ok = kv.ParseInt(r.args[2])
	}
	switch {
	case len(r.args) > 3:
		return reply.BadSubcommand(r.args)
	case !ok:
		return reply.NotInt
	case bits < 1 || bits > maxPasswordBits:
		return reply.Errorf("ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to %d", maxPasswordBits)
	}
	random := make([]byte, (bits+7)/8)
	rand.Read(random) // never fails
	return reply.Text(hex.EncodeToString(random)[:(bits+3)/4])
}
