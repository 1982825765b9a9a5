package execute

import (
	"cmp"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
	"shardkv/node/router/contention"
)

// scriptHost runs the commands of one script in a transaction.
type scriptHost struct {
	*scope
	eval *evalCall
	slot int // of the keys so far; -1 before the first
	// wrote says that a write has been called that a short disk allows. As in Redis, a
	// script without a shebang may add data after that.
	wrote bool
	used  []string // the first keys, if the script declares none
}

func (h *scriptHost) Allows(args [][]byte) (allowed, known bool) {
	cmd, fits := command.Resolve(args)
	if !fits {
		return false, false
	}
	return cmd.DryRun(h.conn.client.User(), args) == nil, true
}

func (h *scriptHost) Call(args [][]byte) (p kv.Reply, err error) {
	h.inScript = true
	defer func() { h.inScript = false }()
	switch cmd, fits := command.Resolve(args); {
	case cmd == nil:
		p = kv.ErrorReply(cmp.Or(command.Unsupported(args), "ERR Unknown Redis command called from script"))
	case !fits:
		p = kv.ErrorReply("ERR Wrong number of args calling Redis command from script")
	case cmd.Flags.Has(kv.FlagNoScript):
		p = kv.ErrorReply("ERR This Redis command is not allowed from script")
	case h.eval.readOnly && (cmd.Flags.Has(kv.FlagWrite) || cmd.Publishes()):
		p = kv.ErrorReply("ERR Write commands are not allowed from read-only scripts.")
	case !cmd.OnData:
		p = h.callServer(cmd, args)
	case h.crossesSlots(cmd, args):
		p = kv.ErrorReply("ERR Script attempted to access keys that do not hash to the same slot")
	default:
		h.allowOOM = h.eval.flags.AllowOOM || h.wrote && !h.eval.flags.Shebang
		p = h.call(cmd, args)
		if len(h.eval.keys) == 0 && cmd.Keys.First == 1 {
			h.used = contention.AppendUsed(h.used, args[1])
		}
		h.allowOOM, h.wrote = false, h.wrote || cmd.Flags.Has(kv.FlagWrite) && !cmd.Flags.Has(kv.FlagDenyOOM)
	}
	return p, h.err
}

// crossesSlots applies Redis Cluster's rule for a script with a shebang.
func (h *scriptHost) crossesSlots(cmd *command.Command, args [][]byte) bool {
	if s := h.eval.flags; !h.conn.config.Redirect || !s.Shebang || s.CrossSlot {
		return false
	}
	data, err := cmd.Parse(args)
	return err == nil && slices.ContainsFunc(slices.Concat(h.eval.keys, data.Keys()), func(key []byte) bool {
		if h.slot < 0 {
			h.slot = int(shard.Slot(key))
		}
		return h.slot != int(shard.Slot(key))
	})
}

// callServer runs a command that the node answers itself, perhaps once in each attempt.
func (h *scriptHost) callServer(cmd *command.Command, args [][]byte) kv.Reply {
	if err := cmd.Authorize(h.conn.client.User(), args); err != nil {
		return h.refuse(err)
	}
	if h.conn.forwarded && !cmd.Publishes() && cmd.FullName != "select" && cmd.FullName != "time" {
		return h.fail(errNeedsClient)
	}
	if cmd.Audited() {
		h.hold(argsSize(args), argsSize(args))
		h.effects.audits = append(h.effects.audits, cmd)
	}
	switch scoped := scopedHandlers[cmd.FullName]; {
	case scoped != nil && h.chained && cmd.FullName != "select": // a walk of the shards would miss earlier members' writes
		return h.fail(errUnchain)
	case scoped != nil:
		p := scoped(h.scope, args)
		h.tx.Expect(p)
		return p
	case cmd.Publishes():
		return h.publish(args)
	case cmd.FullName == "readonly", cmd.FullName == "readwrite": // the connection stays as it is
		return reply.OK
	}
	p := h.conn.handle(cmd, args)
	if p.Kind == kv.Verbatim {
		p.Kind = kv.Bulk
	}
	return p
}
