package redis

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/resp"
	"shardkv/node/internal/pubsub"
)

const (
	ofPubSub   = anyState | kv.FlagPubSub
	subscribes = ofPubSub | kv.FlagNoScript
	publishes  = ofPubSub | kv.FlagFast
)

func pubsubCommands() []*command {
	rows := []*command{
		row("subscribe", -2, subscribes, subscribe(pubsub.Channel), "pubsub", "2.0.0",
			"channel [channel ...]", "Receives what is published to the channels at any node."),
		row("psubscribe", -2, subscribes, subscribe(pubsub.Pattern), "pubsub", "2.0.0",
			"pattern [pattern ...]", "Like SUBSCRIBE, for all channels that match."),
		row("ssubscribe", -2, subscribes, subscribe(pubsub.ShardChannel), "pubsub", "7.0.0",
			"channel [channel ...]", "Like SUBSCRIBE, for the channels of SPUBLISH."),
		row("unsubscribe", -1, subscribes, unsubscribe(pubsub.Channel), "pubsub", "2.0.0", "[channel ...]", "Undoes SUBSCRIBE, by default for all channels."),
		row("punsubscribe", -1, subscribes, unsubscribe(pubsub.Pattern), "pubsub", "2.0.0", "[pattern ...]", "Undoes PSUBSCRIBE."),
		row("sunsubscribe", -1, subscribes, unsubscribe(pubsub.ShardChannel), "pubsub", "7.0.0", "[channel ...]", "Undoes SSUBSCRIBE."),
		row("publish", 3, publishes, (*conn).publish, "pubsub", "2.0.0", "channel message", "Sends a message and counts its receivers at all nodes."),
		row("spublish", 3, publishes, (*conn).publish, "pubsub", "7.0.0", "channel message", "Like PUBLISH, for the clients of SSUBSCRIBE."),
		row("pubsub", -2, 0, (*conn).unreachable, "pubsub", "2.8.0", "", "Commands about the subscriptions at all nodes.",
			row("channels", -2, ofPubSub, listChannels(pubsub.Channel), "pubsub", "2.8.0", "[pattern]", "Lists the channels that have subscribers."),
			row("numpat", 2, ofPubSub, (*conn).countPatterns, "pubsub", "2.8.0", "", "Counts the distinct patterns."),
			row("numsub", -2, ofPubSub, countSubscribers(pubsub.Channel), "pubsub", "2.8.0", "[channel ...]", "Counts the subscribers of each channel."),
			row("shardchannels", -2, ofPubSub, listChannels(pubsub.ShardChannel), "pubsub", "7.0.0", "[pattern]", "Like PUBSUB CHANNELS, for SSUBSCRIBE."),
			row("shardnumsub", -2, ofPubSub, countSubscribers(pubsub.ShardChannel), "pubsub", "7.0.0", "[channel ...]", "Like PUBSUB NUMSUB, for SSUBSCRIBE."),
		),
	}
	for _, cmd := range rows {
		if v2(cmd).publishes() {
			cmd.inScript = (*scope).publish
		}
		switch cmd.Name { // cluster clients route by these positions
		case "spublish":
			cmd.Keys = kv.OneKey
		case "ssubscribe", "sunsubscribe":
			allKeys(cmd)
		}
	}
	return rows
}

func (m *command) publishes() bool { return m != nil && m.Flags&publishes == publishes }

// messageOf reads PUBLISH or SPUBLISH with the right number of arguments.
func messageOf(args [][]byte) (pubsub.Message, error) {
	m := pubsub.Message{Channel: args[1], Payload: args[2]}
	if len(args[0]) == len("spublish") {
		m.Kind = pubsub.ShardChannel
	}
	if len(m.Channel)+len(m.Payload) > resp.MaxCommand { // only a script can make one
		return m, fmt.Errorf("ERR a message may have %d MiB: send a smaller one", resp.MaxCommand>>20)
	}
	return m, checkNames(m.Kind, m.Channel)
}

func (c *conn) publish(args [][]byte) {
	m, err := messageOf(args)
	if err == nil {
		err = c.pipelineErr()
	}
	if err != nil {
		c.refuse(err.Error())
		return
	}
	c.writer.Int(int64(c.server.config.Broker.Publish(m)[0]))
}

type channelName struct {
	kind pubsub.Kind
	name string
}

// publish is PUBLISH in a script. The message goes out after the commit, but the script
// needs its reply now, so the receivers of each channel are counted beforehand.
func (s *scope) publish(args [][]byte) kv.Reply {
	m, err := messageOf(args)
	if err != nil {
		return s.fail(err)
	}
	broker, channel := s.conn.server.config.Broker, channelName{m.Kind, string(m.Channel)}
	s.afterCommit(args, func() { broker.Publish(m) })
	if s.receivers == nil {
		s.receivers = map[channelName]int{}
	}
	if _, counted := s.receivers[channel]; !counted {
		s.receivers[channel] = broker.Publish(pubsub.Message{Kind: m.Kind, Channel: m.Channel, DryRun: true})[0]
	}
	return kv.IntReply(int64(s.receivers[channel]))
}

// publishMore follows a publication that passed all checks. It answers the next requests
// with the same command in one round trip, and returns their number.
func (c *conn) publishMore(cmd *command, requests []resp.Request) int {
	var messages []pubsub.Message
	for _, q := range requests {
		if !cmd.Takes(len(q.Args)) || lookup(q.Args[0]) != cmd {
			break
		}
		m, err := messageOf(q.Args)
		if err != nil {
			break
		}
		messages = append(messages, m)
	}
	start := time.Now()
	receivers := c.server.config.Broker.Publish(messages...)
	took := time.Since(start)
	c.server.stats[cmd.fullName].add(len(messages), took)
	for _, n := range receivers {
		c.server.metrics.local[cmd].Observe(took.Seconds())
		c.writer.Int(int64(n))
	}
	return len(messages)
}

// querySubscribers asks all nodes, or refuses the command.
func (c *conn) querySubscribers(q pubsub.Query) (counts map[string]int, ok bool) {
	counts, err := c.server.config.Broker.Subscribers(q)
	if err != nil {
		c.refuse("ERR " + err.Error())
	}
	return counts, err == nil
}

func listChannels(k pubsub.Kind) func(*conn, [][]byte) {
	return func(c *conn, args [][]byte) {
		q := pubsub.Query{Kind: k, Pattern: "*"}
		switch err := checkNames(pubsub.Pattern, args[2:]...); {
		case len(args) > 3:
			c.refuseSubcommand(args)
			return
		case err != nil:
			c.refuse(err.Error())
			return
		case len(args) == 3:
			q.Pattern = string(args[2])
		}
		if counts, ok := c.querySubscribers(q); ok {
			c.writer.Array(len(counts))
			for _, name := range slices.Sorted(maps.Keys(counts)) {
				c.writer.BulkString(name)
			}
		}
	}
}

func countSubscribers(k pubsub.Kind) func(*conn, [][]byte) {
	return func(c *conn, args [][]byte) {
		names := stringsOf(args[2:])
		if counts, ok := c.querySubscribers(pubsub.Query{Kind: k, Names: names}); ok {
			c.writer.Array(2 * len(names))
			for _, name := range names {
				c.writer.BulkString(name)
				c.writer.Int(int64(counts[name]))
			}
		}
	}
}

func (c *conn) countPatterns([][]byte) {
	if counts, ok := c.querySubscribers(pubsub.Query{Kind: pubsub.Pattern, Pattern: "*"}); ok {
		c.writer.Int(int64(len(counts)))
	}
}
