package introspect

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"shardkv/internal/diag"
	"shardkv/internal/kv"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
	"shardkv/node/redis/slowlog"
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

// maxCommandText lets the longest list fit one message.
const maxCommandText = 4 << 10

// serveSlowlog returns the slowest entries of this node's log.
func (n *Node) serveSlowlog(_ context.Context, _ string, q diag.ClientQuery) ([]diag.SlowCommand, error) {
	var list []diag.SlowCommand
	for _, e := range n.Stats.slow.WithSlowest(n.config.Now()) {
		if q.Includes(e.User) {
			list = append(list, diag.SlowCommand{
				Time: e.Time.UTC(), Client: e.Client.String(), Name: e.ClientName, User: e.User,
				Command: diag.Cut(commandText(e.Words), maxCommandText), Duration: e.Duration.Microseconds(),
			})
		}
	}
	slices.SortFunc(list, diag.SlowestFirst)
	return list[:min(len(list), max(q.Count, 0))], nil
}

// commandText joins words, and quotes those that would not read as one word of plain text.
func commandText(words [][]byte) string {
	texts := make([]string, len(words))
	for i, word := range words {
		texts[i] = strconv.Quote(string(word))
		if len(word) > 0 && len(texts[i]) == len(word)+2 && !slices.Contains(word, ' ') {
			texts[i] = string(word)
		}
	}
	return strings.Join(texts, " ")
}
