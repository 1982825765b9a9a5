package introspect

import (
	"slices"
	"strings"

	"shardkv/internal/kv"
	"shardkv/node/internal/command"
	"shardkv/node/redis/internal/reply"
	"shardkv/node/redis/internal/slowlog"
)

// redact hides the arguments that may be passwords.
func redact(cmd *command.Command, args [][]byte) [][]byte {
	shown := 0
	switch {
	case cmd.FullName == "config|set":
		shown = 2
	case strings.HasPrefix(cmd.FullName, "acl|") && cmd.Flags.Has(kv.FlagAdmin):
		shown = 1
	case !cmd.Flags.Has(kv.FlagNoAuth):
		return args
	}
	return slices.Concat(args[:shown], slices.Repeat([][]byte{[]byte("(redacted)")}, len(args)-shown))
}

// slowlogGet is SLOWLOG GET [count].
func (r request) slowlogGet() kv.Reply {
	count, ok := int64(10), true
	if len(r.args) > 2 {
		count, ok = kv.ParseInt(r.args[2])
	}
	switch {
	case len(r.args) > 3:
		return reply.BadSubcommand(r.args)
	case !ok || count < -1:
		return kv.ErrorReply("ERR count should be greater than or equal to -1")
	case count == -1:
		count = slowlog.MaxCapacity
	}
	return reply.List(r.Stats.slow.Newest(int(count)), func(e slowlog.Entry) kv.Reply {
		return kv.ArrayOf(reply.Int(e.ID), reply.Int(e.Time.Unix()), reply.Int(e.Duration.Microseconds()),
			reply.List(e.Words, kv.BulkReply), reply.Text(e.Client.String()), reply.Text(e.ClientName))
	})
}

func (r request) slowlogLen() kv.Reply {
	length, _ := r.Stats.slow.Size()
	return reply.Int(length)
}

func (r request) slowlogReset() kv.Reply {
	r.Stats.slow.Reset()
	return reply.OK
}
